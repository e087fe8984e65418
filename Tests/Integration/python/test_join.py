"""Training loops of the user's own in a run: their clock, what they send, and how they continue after a restart."""

import ast
import contextlib
import io
import math
import os
import tempfile
import types
import unittest

import numpy as np
import pytest
import torch
from node import Failed, Node, elsewhere
from torch import nn
from torch.optim import lr_scheduler
from torch.utils.data import DataLoader, IterableDataset, TensorDataset

import byzsgd
from byzsgd._node import process
from byzsgd._worker import parts

COMMON = np.arange(5, dtype=np.float32)


def examples(count=40):
    x = torch.randn(count, 4, generator=torch.Generator().manual_seed(5))
    return TensorDataset(x, x.sum(1, keepdim=True), torch.arange(count))


def say(name, *values):
    print(name, repr(values))


def said(node, name):
    """The values of each call of `say` with this name."""
    lines = node.printed().splitlines()
    return [ast.literal_eval(line.partition(" ")[2]) for line in lines if line.startswith(f"{name} (")]


def script(count=40, epochs=4, accumulate=1, rate=0.1, optimizer=torch.optim.SGD, generator=False):
    """A usual script, with one schedule by step and one by epoch.

    For each batch, it says the epoch, the counts of both schedules, and the rows.
    """

    def program():
        parts.SAVING_SHARE = math.inf
        torch.manual_seed(3)
        model = nn.Sequential(nn.Dropout(0.2), nn.Linear(4, 1))
        run = byzsgd.join(model, test=lambda: (model(torch.ones(4)), 0.5), epochs=epochs)
        own = torch.Generator().manual_seed(1) if generator else None
        loader = run.loader(DataLoader(examples(count), 4, shuffle=True, generator=own), accumulate)
        steps = optimizer(model.parameters(), rate)
        by_step = lr_scheduler.StepLR(steps, 1, 0.9)
        by_epoch = lr_scheduler.StepLR(torch.optim.SGD(model.parameters(), 1), 1)
        say("length", len(loader))
        for epoch in run.epochs(epochs, steps, by_step, by_epoch):
            for number, (x, y, rows) in enumerate(loader):
                say("batch", epoch, by_epoch.last_epoch, by_step.last_epoch, rows.tolist())
                loss = nn.functional.mse_loss(model(x), y)
                loss.backward()
                if (number + 1) % accumulate == 0:
                    steps.step()
                    by_step.step()
                    steps.zero_grad()
                    run.step(loss)
            by_epoch.step()
        say("rate", steps.param_groups[0]["lr"])
        say("model", *torch.cat([tensor.detach().reshape(-1) for tensor in model.parameters()]).tolist())
        say("after", run.ended, run.file("best.pt"), len(list(loader)))

    return program


def counting(body, **options):
    """A script whose `step` adds 1 to the first weight. `body(run, step, model)` is its loop."""

    def program():
        parts.SAVING_SHARE = math.inf
        model = nn.Linear(4, 1)
        run = byzsgd.join(model, **options)

        def step():
            model.weight.data[0, 0] += 1
            return run.step()

        body(run, step, model)
        say("weight", model.weight[0, 0].item())

    return program


def complete(node, steps=None, parameters=None):
    """Requests these steps, by default all, and delivers the final model, which it returns."""
    facts = node.gradient_facts
    parameters = node.start() if parameters is None else parameters
    for step in range(facts["steps"] // facts["full_local_steps"]) if steps is None else steps:
        parameters = parameters - node.gradient(parameters, step)[0]
    node.finish(parameters)
    return parameters


def interrupted(node, steps):
    """Requests the first steps and returns the model. The state of the next step is then saved."""
    parameters = node.train(steps)
    node.gradient(parameters, steps)
    return parameters


class TestSteps:
    def test_the_script_alone(self):
        run = byzsgd.join(nn.Linear(1, 1))
        loader = DataLoader(examples())
        assert list(run.epochs(3, torch.optim.SGD([nn.Parameter(torch.zeros(1))], 0.1))) == [0, 1, 2]
        assert [list(run.epochs(count)) for count in (5, range(1, 3))] == [[0, 1, 2, 3, 4], [1, 2]]
        assert run.step() and not run.ended and run.steps is None and run.loader(loader) is loader
        run.leave()
        assert run.file("best.pt") == "best.pt"
        assert len(run.worker.share((np.zeros(6), np.zeros(6)))[0]) == 6

    @pytest.mark.parametrize("options", [{}, {"accumulate": 2, "epochs": 8}, {"generator": True}])
    def test_a_reproducible_run_is_the_script_alone(self, options):
        with Node(script(**options), local_steps=5) as node:
            final = complete(node)
            assert said(node, "model") == [tuple(final.tolist())]
            assert said(node, "after") == [(True, "best-worker-0.pt", 10)]
            batches = said(node, "batch")
        lines = alone(script(**options))
        assert batches == said(lines, "batch")
        np.testing.assert_allclose(final, said(lines, "model")[0], atol=1e-5)

    @pytest.mark.parametrize("count", [3, 12, 400])
    def test_sites_of_any_size_keep_in_step(self, count):
        with Node(script(count), local_steps=4) as node:
            complete(node)
            batches = said(node, "batch")
            assert said(node, "length") == [(10,)]
        assert [each[:3] for each in batches] == [(step // 10, step // 10, step) for step in range(40)]
        # No example is repeated before all were used.
        rows = [row for each in batches for row in each[3]]
        assert len(set(rows[:count])) == min(count, 160)

    @pytest.mark.parametrize("steps, local_steps", [(21, 7), (14, 7), (20, 5)])
    def test_takes_the_steps_of_the_topology(self, steps, local_steps):
        with Node(
            counting(lambda run, step, _: [step() for _ in run.epochs(20)]), steps=steps, local_steps=local_steps
        ) as node:
            complete(node, parameters=COMMON)
            assert said(node, "weight") == [(steps,)]

    def test_a_loop_without_epochs(self):
        with Node(counting(lambda run, step, _: list(iter(step, False))), local_steps=4) as node:
            complete(node, parameters=COMMON)
            assert said(node, "weight") == [(40,)]

    def test_a_stream(self):
        class Stream(IterableDataset):
            def __iter__(self):
                return iter(range(7))

        def body(run, step, _):
            loader = run.loader(DataLoader(Stream(), batch_size=None))
            for epoch in run.epochs(2):
                for row in loader:
                    say("row", epoch, row)
                    step()

        with Node(counting(body), steps=10) as node:
            complete(node)
            assert said(node, "row") == [(step // 5, step % 7) for step in range(10)]

    @pytest.mark.parametrize("stop, expected", [(None, [5] * 8), (1, [5, 5, 6, 6, 6, 6, 6])])
    def test_phases(self, stop, expected):
        """If a loop ends early, the later ones share the rest of the run."""

        def body(run, step, _):
            loader = run.loader(range(3))
            for count, last in (3, stop), (5, None):
                for epoch in run.epochs(count):
                    say("steps", len([step() for _ in loader]))
                    if epoch == last:
                        break

        with Node(counting(body, epochs=8)) as node:
            complete(node)
            assert [count for (count,) in said(node, "steps")] == expected

    def test_says_how_long_the_script_is_alone(self):
        with Node(script(100, accumulate=2), steps=10**9) as node:
            node.begin_gradient(COMMON)
            assert node.answer()["steps_alone"] == 4 * 13

    def test_two_models(self):
        def program():
            run = byzsgd.join({"generator": nn.Linear(1, 1, bias=False), "critic": nn.Linear(2, 1, bias=False)})
            run.step()

        with Node(program) as node:
            assert node.description["tensors"] == [["generator.weight", [1, 1]], ["critic.weight", [1, 2]]]

    def test_a_model_is_exported_by_its_library(self):
        class Model(nn.Linear):
            def save_pretrained(self, path):
                say("saved", path, self.bias.item())

        with Node(lambda: byzsgd.join(Model(4, 1))) as node:
            node.vectors[0][:] = COMMON
            node.ask(task="save", parameters=0, path="model")
            assert said(node, "saved") == [("model", 4)]

    def test_the_last_local_tensors_are_kept_for_an_export(self, tmp_path):
        def program():
            model = nn.Linear(4, 1)
            model.bias.data.zero_()
            model.save_pretrained = lambda path: say(path, model.bias.item())
            run = byzsgd.join(model, local="bias")
            for value in 1, 2:
                model.bias.data.fill_(value)
                run.step()

        with Node(program, steps=2, state=str(tmp_path)) as node:
            node.finish(node.train(2))
        with Node(program) as node:
            node.ask(task="add", parameters=0, state=str(tmp_path), step=2, path=str(tmp_path / "added"))
        assert (tmp_path / "added").read_bytes().endswith(np.float32(2).tobytes())
        with Node(program) as node:
            node.ask(task="save", parameters=0, state=str(tmp_path), step=2, path="directory")
            assert said(node, "directory") == [(2,)]
        with Node(program) as node, pytest.raises(Failed, match="bias untrained: add --local"):
            node.ask(task="save", parameters=0, path="directory")

    def test_servers_evaluate_and_never_train(self):
        with Node(script()) as node:
            assert node.evaluate(np.array([0, 0, 0, 0, 3])) == {"loss": 3, "accuracy": 0.5}
            assert said(node, "length") == []

    @pytest.mark.parametrize(
        "result, expected, warning",
        [
            ((0.1, 85), {"loss": 0.1, "accuracy": None, "raw_accuracy": 85}, "divide a percentage by 100"),
            (
                {"loss": 1, "f1": [1, 2], "self": 3},
                {"loss": 1, "accuracy": None, "self": 3},
                "omitting the metric 'f1'",
            ),
            ({"gr\u00f6\u00dfe": 1}, {"loss": None, "accuracy": None}, "printable ASCII"),
            ((0.1, 0.9, 0.8), {"loss": 0.1, "accuracy": 0.9}, "return a dictionary"),
            (torch.ones(2), {"loss": None, "accuracy": None}, "omitting the metric 'loss'"),
        ],
    )
    def test_a_strange_metric_is_a_warning(self, result, expected, warning):
        with Node(lambda: byzsgd.join(nn.Linear(4, 1), test=lambda: result)) as node:
            assert [node.evaluate(COMMON) for _ in range(2)] == [expected] * 2
            assert node.printed().count(warning) == 1


def alone(program):
    """Runs a program without a node, and returns an object for `said`."""

    def output():
        with contextlib.redirect_stdout(io.StringIO()) as text:
            program()
        return text.getvalue()

    text = elsewhere(output)
    return types.SimpleNamespace(printed=lambda: text)


class TestMissedSteps:
    def test_a_late_worker_advances_its_schedules(self):
        """It passes through the missed epoch with one step, which it does not send."""
        with Node(script(), local_steps=2) as node:
            complete(node, [0, 12, 19])
            seen = [each[:3] for each in said(node, "batch")]
        first = [(0, 0, 0), (0, 0, 1), (0, 0, 9)]
        last = [(2, 2, 29), (3, 3, 30), (3, 3, 39)]
        assert seen == [*first, (1, 1, 10), (2, 2, 20), (2, 2, 25), *last]

    def test_a_missed_step_is_not_sent(self):
        def body(run, step, _):
            loader = run.loader(range(3))
            for _ in run.epochs(10):
                for _ in loader:
                    step()

        with Node(counting(body), local_steps=2) as node:
            assert [node.gradient(COMMON, step)[0][0] for step in (3, 4, 15)] == [-2] * 3

    def test_a_slow_worker_ends_its_schedule_with_the_run(self):
        with Node(script(), local_steps=5) as node:
            node.gradient_facts["local_steps"] = 2
            complete(node)
            seen = [each[:3] for each in said(node, "batch")]
        assert seen[-3:] == [(3, 3, 31), (3, 3, 35), (3, 3, 36)]

    def test_only_schedules_by_step_are_advanced(self):
        def body(run, step, model):
            optimizer = torch.optim.SGD(model.parameters(), 1)
            loader = run.loader(range(3))
            rare = lr_scheduler.StepLR(torch.optim.SGD(model.parameters(), 1), 1)
            plateau = lr_scheduler.ReduceLROnPlateau(optimizer, patience=2)
            for epoch in run.epochs(8, optimizer, rare, plateau):
                say("missed", epoch) if run.is_catching_up else None
                for number, _ in enumerate(loader):
                    rare.step() if number == 0 else None
                    step()
                plateau.step(1)
            say("counts", rare.last_epoch, optimizer.param_groups[0]["lr"])

        with Node(counting(body)) as node:
            complete(node, [*range(5), *range(35, 40)])
            assert said(node, "missed") == [(epoch,) for epoch in range(1, 7)]
            assert said(node, "counts") == [(8, 1)]

    def test_epochs_of_one_step_are_skipped(self):
        def body(run, step, model):
            schedule = lr_scheduler.OneCycleLR(torch.optim.SGD(model.parameters(), 1), 1, total_steps=40)
            for epoch in run.epochs(40, schedule):
                say("epoch", epoch, schedule.last_epoch)
                schedule.step()
                step()

        with Node(counting(body), local_steps=2) as node:
            complete(node, [0, 10, 19])
            assert [epoch for epoch, _ in said(node, "epoch")] == [0, 1, 20, 21, 38, 39]
            assert said(node, "epoch")[-1] == (39, 39)


class TestLeaving:
    def test_a_script_that_ends_early_leaves_and_keeps_its_model(self):
        def body(run, step, model):
            for _ in run.epochs(40):
                step()
                break
            model.weight.data[0, 0] = 7

        with Node(counting(body)) as node:
            node.gradient(COMMON, 0)
            node.begin_gradient(COMMON, 1)
            assert node.answer() == {"left": True}
            node.wait_for_end()
            assert said(node, "weight") == [(7,)]

    def test_a_script_that_fails_does_not_leave(self):
        def body(run, step, _):
            for epoch in run.epochs(40):
                step()
                {0: 0}[epoch]

        with Node(counting(body)) as node, pytest.raises(Failed, match="KeyError"):
            complete(node)


class TestRestarts:
    @pytest.mark.parametrize("reproducible", [True, False])
    @pytest.mark.parametrize("options", [{"count": 28}, {"accumulate": 2, "generator": True}, {"count": 100}])
    def test_continues_from_the_state_of_any_step(self, tmp_path, options, reproducible):
        """Also below its newest state. Only a reproducible run repeats its dropout, and so its model."""
        program = script(optimizer=torch.optim.Adam, **options)
        facts = dict(local_steps=5, reproducible=reproducible, state=str(tmp_path))
        with Node(program, **facts) as node:
            models = [node.start()]
            for step in range(8):
                models.append(models[-1] - node.gradient(models[-1], step)[0])
            node.finish(models[-1])
            whole = said(node, "batch")
        for step in 7, 6, 5:
            with Node(program, **facts) as node:
                final = complete(node, range(step, 8), models[step])
                assert said(node, "batch") == whole[len(whole) * step // 8 :]
            assert np.array_equal(final, models[-1]) == reproducible

    def test_a_run_that_resumes_below_all_states(self, tmp_path):
        with Node(script(), state=str(tmp_path)) as node:
            interrupted(node, 33)
        assert "state-33" in os.listdir(tmp_path) and "state-30" not in os.listdir(tmp_path)
        with Node(script(), state=str(tmp_path)) as node:
            complete(node)
            assert [each[:3] for each in said(node, "batch")] == [(step // 10, step // 10, step) for step in range(40)]

    @pytest.mark.parametrize(
        "change, warning, resets",
        [
            ({"rate": 0.2}, "the initial lr of SGD has changed from 0.1 to 0.2", None),
            ({"epochs": 5}, "another number of epochs", None),
            ({"optimizer": torch.optim.Adam}, "the saved state does not fit the program", 1),
        ],
    )
    def test_a_changed_script_gets_its_own_schedule(self, tmp_path, change, warning, resets):
        with Node(script(), state=str(tmp_path)) as node:
            interrupted(node, 25)
        with Node(script(**change), state=str(tmp_path)) as node:
            node.begin_gradient(COMMON, 25)
            answer = node.answer()
            assert warning in answer["warnings"][0] and answer.get("resets") == resets
            complete(node, range(26, 40))
            assert said(node, "batch")[-1][1:3] == (change.get("epochs", 4) - 1, 39)
            assert said(node, "rate")[0][0] == pytest.approx(change.get("rate", 0.1) * 0.9**40)

    def test_local_and_unfrozen_layers(self, tmp_path):
        def program():
            parts.SAVING_SHARE = math.inf
            model = nn.ModuleList(nn.Linear(1, 1, bias=False) for _ in range(3))
            nn.init.zeros_(model[2].weight)
            model[0].requires_grad_(False)
            run = byzsgd.join(model, local=model[2], trained_later="0.*", validate=lambda: model[2].weight)
            for epoch in run.epochs(40):
                if epoch == 3:
                    model.requires_grad_(True)
                say("epoch", epoch, model[0].weight.requires_grad, model[2].weight.item())
                model[2].weight.data += 1
                run.step()

        with Node(program, state=str(tmp_path)) as node:
            parameters = interrupted(node, 10)
        with Node(program, state=str(tmp_path)) as node:
            node.gradient_facts["validates"] = True
            for step in 10, 11:
                node.begin_gradient(parameters, step)
                # The first task arrives before the script has loaded its data.
                assert node.answer().get("validation", {}).get("loss") == {10: None, 11: 11}[step]
            assert said(node, "epoch")[0] == (10, True, 10)

    def test_a_second_phase(self, tmp_path):
        def body(run, step, model):
            loader = run.loader(range(3))
            for phase in range(2):
                optimizer = torch.optim.SGD(model.parameters(), 1)
                schedule = lr_scheduler.StepLR(optimizer, 1)
                for epoch in run.epochs(2, optimizer, schedule):
                    for row in loader:
                        say("row", phase, epoch, schedule.last_epoch, row)
                        schedule.step()
                        step()

        for killed in 13, 33:
            with Node(counting(body, epochs=4), state=str(tmp_path / str(killed))) as node:
                interrupted(node, killed)
            with Node(counting(body, epochs=4), state=str(tmp_path / str(killed))) as node:
                complete(node, range(killed, 40))
                assert said(node, "row") == [(at // 20, at // 10 % 2, at % 20, at % 3) for at in range(killed, 40)]

    @pytest.mark.parametrize("killed", [20, 23, 30, 33])
    def test_what_the_script_repeats_is_undone(self, tmp_path, killed):
        def body(run, step, model):
            loader = run.loader(range(3))
            optimizer = torch.optim.SGD(model.parameters(), 1)
            for _ in range(2):
                model.weight.data[0, 0] = 100
                for _ in run.epochs(2, optimizer):
                    optimizer.param_groups[0]["lr"] /= 2
                    for _ in loader:
                        step()
            say("rate", optimizer.param_groups[0]["lr"])

        with Node(counting(body, epochs=4), state=str(tmp_path)) as node:
            parameters = interrupted(node, killed)
        with Node(counting(body, epochs=4), state=str(tmp_path)) as node:
            complete(node, range(killed, 40), parameters)
            assert said(node, "rate") == [(1 / 16,)] and said(node, "weight") == [(pytest.approx(120),)]

    def test_a_restart_after_the_last_step(self):
        def body(run, step, model):
            model.weight.data[0, 0] = 100
            [step() for _ in run.epochs(40)]

        with Node(counting(body)) as node:
            node.finish(COMMON + 7)
            assert said(node, "weight") == [(7,)]

    def test_a_longer_run_repeats_no_early_epoch(self, tmp_path):
        """These would all have the same model, which a script can take for a reason to stop."""
        with Node(script(), state=str(tmp_path)) as node:
            complete(node)
        with Node(script(), state=str(tmp_path), steps=80) as node:
            complete(node, range(40, 80))
            seen = [each[:3] for each in said(node, "batch")]
            assert seen == [(step // 20, step // 20, step) for step in range(39, 80)]

    def test_a_damaged_state(self, tmp_path):
        with Node(script(), state=str(tmp_path)) as node:
            interrupted(node, 5)
        (tmp_path / "state-5").write_bytes(b"no state")
        with Node(script(), state=str(tmp_path)) as node:
            node.gradient(COMMON, 5)
            assert "cannot use the saved state state-5" in node.printed()
            assert "continues at step 5 with the state of step 4" in node.printed()

    def test_resets_have_a_limit(self):
        with Node(script(rate=math.inf)) as node, pytest.raises(Failed, match="the optimizer was reset 20 times"):
            for step in range(40):
                node.begin_gradient(COMMON, step)
                assert node.answer()["resets"] == step + 1


class Devices(unittest.TestCase):
    def chosen(self, node, visible, devices="/none", index=0):
        environment = {"BYZSGD_NODE": node, **({"BYZSGD_LOCAL_INDEX": str(index)} if node else {})}
        environment |= {} if visible is None else {"CUDA_VISIBLE_DEVICES": visible}
        process.choose_gpu(environment, devices)
        return environment.get("CUDA_VISIBLE_DEVICES")

    def test_the_nodes_of_a_host_have_different_gpus(self):
        assert [self.chosen("worker-6", "4,5,6", index=index) for index in (0, 4)] == ["4", "5"]
        assert self.chosen("server-0", "4,5,6") == "6"
        assert [self.chosen("worker-1", visible, index=1) for visible in ("4", "", None)] == ["4", "", None]
        assert self.chosen("", "4,5") == "4,5"

    def test_the_list_ends_at_its_first_invalid_entry(self):
        assert self.chosen("worker-2", "0,1,", index=2) == "0"
        assert self.chosen("worker-2", "0,-1,1", index=2) == "0,-1,1"

    def test_only_devices_that_the_node_can_open_count(self):
        with tempfile.TemporaryDirectory() as directory:
            for name in "nvidia2", "nvidia5", "nvidiactl":
                os.mkdir(os.path.join(directory, name))
            os.symlink("forbidden", os.path.join(directory, "nvidia0"))
            assert [self.chosen("worker-0", None, directory, index) for index in range(3)] == ["0", "1", "0"]


def outside(run, step, _):
    step()


def unwrapped(run, step, _):
    for _ in run.epochs(4):
        step(), step()


def twice(run, step, _):
    loader = run.loader(range(3))
    for _ in run.epochs(4):
        [step() for _ in loader], step()


def accumulating(run, step, _):
    loader = run.loader(range(100))
    for _ in run.epochs(4):
        len(loader), [number % 3 == 2 and step() for number, _ in enumerate(loader)]


def two_loops(run, step, _):
    for count in 40, 2:
        [step() for _ in run.epochs(count)]


def thawing(run, step, model):
    for epoch in run.epochs(40):
        if epoch == 5:
            model.weight = nn.Parameter(torch.zeros(1, 4))
        step()


@pytest.mark.parametrize(
    "program, message",
    [
        (lambda: byzsgd.join(lambda: nn.Linear(1, 1)), "not an object of type function: call the function"),
        (lambda: byzsgd.join(type("Trainer", (), {"__module__": "transformers.trainer"})()), "JoinCallback"),
        (lambda: byzsgd.join(np.zeros(1)), "byzsgd.tasks"),
        (lambda: byzsgd.join(nn.Linear(1, 1), epochs=0), "epochs= of byzsgd.join must be a whole number from 1"),
        (counting(lambda *_: byzsgd.join(nn.Linear(1, 1))), "called twice"),
        (counting(lambda run, step, model: byzsgd.join(model, local="bias")), "local= cannot change during a run"),
        (counting(lambda run, *_: list(run.epochs(1, 5))), "has no state_dict and load_state_dict"),
        (counting(lambda run, *_: list(run.epochs(1, DataLoader([1])))), r"loader = run.loader\(loader\)"),
        (counting(lambda run, *_: len(run.loader([1]))), r"byzsgd.join\(model, epochs=10\)"),
        (counting(lambda run, *_: [list(run.loader([])) for _ in run.epochs(1)]), "the loader has no batches"),
        (counting(lambda *_: None), r"ended without a call of run.step\(\)"),
        (counting(lambda run, *_: list(run.epochs(2))), r"has not called run.step\(\) in a whole epoch"),
        (counting(lambda run, step, _: [step() for _ in range(41)]), "after the run's 40 steps"),
        (counting(outside, epochs=2), "outside of the loop"),
        (counting(unwrapped), "must have the same length at every site"),
        (counting(twice), "after the epoch's last batch"),
        (counting(accumulating), r"accumulate=3"),
        (counting(two_loops), "at least 42 epochs, but the run was divided into 40"),
        (counting(thawing), "no longer has the tensors weight"),
    ],
)
def test_errors(program, message):
    with pytest.raises(Failed, match=message), Node(program) as node:
        complete(node)
