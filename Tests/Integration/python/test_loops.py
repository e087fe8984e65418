"""A script's loops do what they say, or the run warns."""

import numpy as np
import pytest
import torch
from node import Failed, Node
from test_join import COMMON, complete, counting, interrupted, said, say
from torch import nn
from torch.utils.data import DataLoader, DistributedSampler, RandomSampler, WeightedRandomSampler

import byzsgd


@pytest.mark.parametrize("follows_advice", [False, True])
def test_repeated_epochs_get_one_warning(follows_advice):
    def body(run, step, model):
        count = run.steps if follows_advice else 20
        schedule = torch.optim.lr_scheduler.CosineAnnealingLR(torch.optim.SGD(model.parameters(), 1), count)
        for _ in run.epochs(count, schedule):
            step()
            schedule.step()
        say("rate", round(schedule.get_last_lr()[0], 6))

    with Node(counting(body)) as node:
        complete(node)
        assert node.printed().count("repeats the body") == (0 if follows_advice else 1)
        assert said(node, "rate") == [(0 if follows_advice else 1,)]


@pytest.mark.parametrize("last_step, cause", [(1, "has stopped"), (40, "has ended before this worker's last epoch")])
def test_loops_that_end_early_end_with_the_last_global_model(last_step, cause):
    def body(run, step, model):
        for count in 20, 20, 0:
            model.reset_parameters()
            for _ in run.epochs(count):
                step()
                model.reset_parameters()
            say("after", model.bias.item())

    with Node(counting(body, epochs=40)) as node:
        node.gradient(COMMON)
        node.begin_gradient(COMMON + 3, last_step, task="finish")
        (warning,) = node.answer()["warnings"]
        node.wait_for_end()
        assert said(node, "after") == 3 * [(7,)]
    assert cause in warning


def test_a_loop_that_ends_between_two_exchanges_loses_no_step():
    def body(run, step, model):
        for count in 3, 37:
            for _ in run.epochs(count):
                step()
            say("after", model.weight[0, 0].item())
            model.bias.data[0] = 10

    with Node(counting(body, epochs=40), local_steps=5) as node:
        assert node.gradient(COMMON)[0].tolist() == [-5, 0, 0, 0, -6]
        assert said(node, "after") == [(0,)]


def test_the_global_model_is_that_of_the_last_exchange():
    def body(run, step, model):
        nn.init.ones_(model.bias)
        for _ in run.epochs(4):
            step()
            common = run.global_model()
            say("common", common["weight"][0, 0].item(), common["bias"].item())

    with Node(counting(body, local="bias"), steps=4, local_steps=2) as node:
        node.gradient(COMMON + 10, 0)
        node.gradient(COMMON + 20, 1)
        node.finish(COMMON + 30)
        assert said(node, "common") == [(10, 1), (20, 1), (20, 1), (30, 1)]


def test_outside_of_a_run_the_global_model_is_the_own_one():
    model = nn.Linear(1, 1)
    assert byzsgd.join([model]).global_model()["0.bias"].item() == model.bias.item()


def resuming(numbers, **options):
    def body(run, step, _):
        loader = run.loader(range(4))
        for epoch in run.epochs(numbers):
            say("epoch", epoch)
            for _ in loader:
                step()

    return counting(body, **options)


@pytest.mark.parametrize("options", [{}, {"epochs": 10}])
@pytest.mark.parametrize("first", [0, 4, 10])
def test_finished_epochs_are_skipped_only_once(tmp_path, first, options):
    with Node(resuming(range(10), **options), state=str(tmp_path)) as node:
        interrupted(node, 18)
    with Node(resuming(range(first, 10), **options), state=str(tmp_path)) as node:
        complete(node, range(18, 40))
        assert said(node, "epoch") == [(epoch,) for epoch in range(4, 10)]
        assert ("skips epochs itself" in node.printed()) == (first > 0)


@pytest.mark.parametrize("numbers, has_state", [(6, True), (range(4, 10), False)])
def test_other_ways_to_skip_epochs_get_a_warning(tmp_path, numbers, has_state):
    state = str(tmp_path) if has_state else None
    with Node(resuming(10), state=state) as node:
        interrupted(node, 18)
    with Node(resuming(numbers), state=state) as node:
        node.begin_gradient(COMMON, 18)
        assert "skips epochs itself" in node.answer()["warnings"][0]


def test_a_loop_over_the_runs_steps_has_no_length_of_its_own():
    with Node(counting(lambda run, step, _: [step() for _ in run.epochs(run.steps)])) as node:
        node.gradient_facts["measures_length"] = True
        node.begin_gradient(COMMON)
        assert "steps_alone" not in node.answer()


def reloading(make):
    """A script of three epochs, each of which passes `make(epoch)` to `run.loader`."""

    def body(run, step, _):
        for epoch in run.epochs(3):
            for rows in run.loader(make(epoch)):
                say("rows", *np.ravel(rows).tolist())
                step()

    return counting(body)


def weights(node, steps):
    """The numbers of examples that the worker reports in these steps."""
    found = []
    for step in steps:
        node.begin_gradient(COMMON, step)
        found.append(node.answer()["training_examples"])
    return found


@pytest.mark.parametrize(
    "sampler",
    [
        range,
        lambda count: RandomSampler(range(count), num_samples=4),
        lambda count: WeightedRandomSampler([1] * count + [0], num_samples=4),
    ],
    ids=["in order", "random", "weighted"],
)
def test_the_weight_follows_the_data_also_after_a_restart(tmp_path, sampler):
    program = reloading(lambda epoch: DataLoader(range(10), sampler=sampler([3, 9, 5][epoch])))
    with Node(program, steps=6, state=str(tmp_path)) as node:
        assert weights(node, range(4)) == [3, 3, 9, 9]
    with Node(program, steps=6, state=str(tmp_path)) as node:
        assert weights(node, range(3, 6)) == [9, 5, 5]


def test_the_weight_is_that_of_an_epochs_first_loader():
    def body(run, step, _):
        loaders = [run.loader(DataLoader(range(count))) for count in (3, 50)]
        for _ in run.epochs(2):
            for _ in zip(*loaders):
                step()

    with Node(counting(body), steps=4) as node:
        assert weights(node, range(4)) == [3] * 4


class Unsized:
    def __init__(self, count):
        self.count = count

    def __iter__(self):
        return iter(range(self.count))


@pytest.mark.parametrize(
    "make, expected",
    [
        (lambda _: DataLoader(range(10)), [*range(10), 0, 1]),
        (lambda _: DataLoader(range(3)), [0, 1, 2, 0] * 3),
        (lambda _: Unsized(3), [0, 1, 2, 0] * 3),
        (lambda _: Unsized(4), [0, 1, 2, 3] * 3),
        (lambda epoch: map((10 * epoch).__add__, range(9)), [0, 1, 2, 3, 10, 11, 12, 13, 20, 21, 22, 23]),
    ],
    ids=["long", "short", "short stream", "fitting stream", "new stream"],
)
def test_a_loader_that_is_made_in_each_epoch_reaches_all_batches(make, expected):
    with Node(reloading(make), steps=12) as node:
        complete(node)
        assert [row for (row,) in said(node, "rows")] == expected


def test_a_worker_that_skips_steps_may_leave_a_rest_of_its_stream():
    with Node(reloading(lambda _: Unsized(4)), steps=12) as node:
        complete(node, steps=[0, 3, 4, 7, 8, 11])
        assert len(said(node, "rows")) == 6


def test_a_stream_that_never_reaches_its_end_is_refused():
    with Node(reloading(lambda _: Unsized(5)), steps=12) as node, pytest.raises(Failed, match="call run.loader once"):
        complete(node)


def test_a_sampler_that_is_made_in_each_epoch_gets_another_order():
    rows = range(100)
    with Node(reloading(lambda _: DataLoader(rows, 5, sampler=DistributedSampler(rows, 1, 0))), steps=3) as node:
        complete(node)
        assert len(set(said(node, "rows"))) == 3
        assert "warning" not in node.printed()
