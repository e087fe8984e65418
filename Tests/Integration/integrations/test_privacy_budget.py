"""A private worker spends no budget in vain, and knows what it has spent."""

import json
import random
import shutil
from pathlib import Path

import numpy as np
import opacus
import pytest
import torch
from test_privacy import PROGRAM, Failed, charged, classifier, private_node, request, site  # noqa: F401 (a fixture)
from torch import nn
from torch.nn import functional

import byzsgd
from byzsgd._data.columns import named
from byzsgd._errors import BudgetError
from byzsgd._privacy import mechanism, per_example
from byzsgd._privacy.ledger import Account, Ledger

SLOW = "one at a time"


class Applying(nn.Module):
    def __init__(self, function):
        super().__init__()
        self.function = function

    def forward(self, rows):
        return self.function(rows) if self.training else rows


def noiseless(program, ledger):
    """The first message for all of 64 examples, and what the program has printed."""

    def without_noise():
        mechanism.gaussian = lambda count: torch.zeros(count, dtype=torch.float64)
        torch.manual_seed(0)
        program()

    with private_node(without_noise, ledger, {"noise": 1}, batch=64) as node:
        return node.gradient(node.start())[0], node.printed()


# Each draws, but changes nothing.
RANDOM_LAYERS = {
    "stochastic depth": lambda rows: rows * torch.empty(len(rows), 1).bernoulli_(1),
    "LayerDrop": lambda rows: 0 * rows if torch.rand([]) < 0 else rows,
    "LayerDrop by Python": lambda rows: 0 * rows if random.random() < 0 else rows,
    "rsample": lambda rows: torch.distributions.Normal(rows, 1e-9).rsample(),
}


@pytest.fixture(scope="module")
def expected(tmp_path_factory):
    return noiseless(classifier(), tmp_path_factory.mktemp("ledger"))[0]


@pytest.mark.parametrize("name", RANDOM_LAYERS)
def test_a_random_layer_gets_its_gradient(tmp_path, expected, name):
    found, printed = noiseless(classifier(Applying(RANDOM_LAYERS[name])), tmp_path)
    np.testing.assert_allclose(found, expected, atol=1e-6)
    assert SLOW in printed


def test_the_advised_ways_to_draw_are_computed_in_chunks(tmp_path):
    layer = Applying(lambda rows: rows * torch.rand_like(rows) + torch.randn_like(rows))
    assert SLOW not in noiseless(classifier(layer, nn.Dropout()), tmp_path)[1]


@pytest.mark.parametrize("room", [1, 10])
def test_chunks_shrink_until_they_fit_into_memory(tmp_path, expected, room):
    def program():
        gradients = per_example.ExampleLoss.gradients

        def limited(loss, batch, *others):
            if len(batch[0]) > room:
                raise MemoryError
            return gradients(loss, batch, *others)

        per_example.ExampleLoss.gradients = limited
        classifier()()

    found, printed = noiseless(program, tmp_path)
    np.testing.assert_allclose(found, expected, atol=1e-6)
    assert (SLOW in printed) == (room == 1)


@pytest.mark.parametrize("layer", [nn.GRU, opacus.layers.DPGRU])
def test_a_slow_recurrent_layer_is_named_with_a_remedy(tmp_path, layer):
    sequences = torch.ones(64, 2, 4), torch.arange(64) % 3

    class Last(nn.Module):
        def forward(self, output):
            return output[0][:, -1]

    found, printed = noiseless(classifier(layer(4, 4, batch_first=True), Last(), data=sequences), tmp_path)
    assert found.all()
    assert (SLOW in printed) == (layer is nn.GRU)
    assert ("layer 1 (GRU) by opacus.layers.DPGRU" in printed) == (layer is nn.GRU)


def test_an_optimizer_may_take_its_parameters_from_a_global_model(tmp_path):
    model = nn.Linear(4, 3)

    def optimizer(parameters):
        others = [each for each in parameters if each is not model.bias]
        return torch.optim.Adagrad([{"params": others}, {"params": [model.bias], "lr": 0.5}], lr=0.1)

    def program():
        examples = torch.ones(64, 4), torch.zeros(64, dtype=int)
        byzsgd.train(lambda: model, functional.cross_entropy, lambda _: examples, optimizer=optimizer)

    np.testing.assert_allclose(abs(noiseless(program, tmp_path)[0]), 12 * [0.1] + 3 * [0.5], rtol=1e-4)


def test_local_layers_are_trained_and_survive_a_restart(tmp_path):
    def program():
        mechanism.gaussian = lambda count: torch.zeros(count, dtype=torch.float64)
        torch.manual_seed(0)
        classifier(local="1.*", optimizer=lambda parameters: torch.optim.SGD(parameters, 1))()

    def messages(*steps):
        with private_node(program, tmp_path, batch=64, state=str(tmp_path / "state")) as node:
            return [node.gradient(node.start(), step)[0] for step in steps]

    first, second = messages(0, 1)
    assert not np.allclose(first, second)
    np.testing.assert_array_equal(messages(1)[0], second)


def cox_terms(output, events):
    return (output[:, 0].logsumexp(0) - output[:, 0]) * events


def masked_mean(losses, mask):
    return (losses * mask).sum() / mask.sum().clamp(min=1)


COUPLED = {
    "by events": lambda output, events: masked_mean(cox_terms(output, events), events),
    "by examples": lambda output, events: cox_terms(output, events).mean(),
    "with a penalty": lambda output, events: cox_terms(output, events).mean() + 0.5,
}
SEPARATE = {
    "hinge": lambda output, events: (output[:, 0] + 20 * events - 10).relu().mean(),
    "masked": lambda output, events: masked_mean(output[:, 0] ** 2, events),
}


def with_events(loss, events):
    inputs = torch.randn(3200, 4, generator=torch.Generator().manual_seed(0))
    return classifier(data=(inputs, (torch.arange(3200) < events).float()), loss=loss)


@pytest.mark.parametrize("name", COUPLED)
def test_a_loss_that_needs_a_batch_is_refused_also_with_rare_events(tmp_path, name):
    with private_node(with_events(COUPLED[name], 32), tmp_path) as node, pytest.raises(Failed, match="on the others"):
        node.gradient(node.start())
    assert charged(tmp_path) == 0


@pytest.mark.parametrize("events", [32, 800])
@pytest.mark.parametrize("name", SEPARATE)
def test_a_loss_that_is_0_for_many_examples_is_accepted(tmp_path, name, events):
    with private_node(with_events(SEPARATE[name], events), tmp_path) as node:
        node.gradient(node.start())
    assert charged(tmp_path) == 1


def test_a_single_event_decides_only_in_try(tmp_path, monkeypatch):
    def begin():
        with private_node(with_events(COUPLED["by events"], 1), tmp_path) as node:
            node.gradient_facts["privacy"]["session"] = "a simulation"
            node.gradient(node.start())

    begin()
    monkeypatch.setenv("BYZSGD_TERMINAL", "try")
    with pytest.raises(Failed, match="on the others"):
        begin()


def table_with(columns=("age", "pressure", "pulse", "weight"), last_class="c", last_value=1):
    inputs = np.ones((64, len(columns)), np.float32)
    inputs[-1, 0] = last_value
    data = named(inputs, columns, ()), np.array([*"abc" * 21, last_class])
    return classifier(data=data, columns=["age", "pressure", "pulse", "weight"], classes=list("abc"))


@pytest.mark.parametrize(
    "defect, problem",
    [
        ({"columns": ["age", "pulse", "weight"]}, "lacks 'pressure'"),
        ({"last_class": "d"}, "has the class 'd'"),
        ({"last_value": np.nan}, "example 63, counted from 0"),
    ],
)
def test_defective_data_are_refused_only_where_no_peer_sees_it(tmp_path, monkeypatch, defect, problem):
    def begin(is_trial):
        with private_node(table_with(**defect), tmp_path) as node:
            node.gradient_facts["privacy"]["is_trial"] = is_trial
            node.gradient(node.start())

    # A launcher on another host sees the result of this trial.
    begin(is_trial=True)
    monkeypatch.setenv("BYZSGD_TERMINAL", "try")
    begin(is_trial=False)
    with pytest.raises(Failed, match=problem):
        begin(is_trial=True)


def spend(directory, run, worker=0, steps=range(10), neighbours=(), is_simulated=False, **settings):
    """Pays for these steps of a run from the default ledger."""
    privacy = {**request(directory / "default", reserve=0.2, **settings), "neighbours": neighbours}
    state = "" if is_simulated else f"{run}/nodes/worker-{worker}/program-state"
    account = Account(privacy, f"{run}-{worker}", f"worker-{worker}", 0.1, steps.stop, steps.start, state)
    assert all(account.pay(step) for step in steps)


@pytest.mark.parametrize("first", [{"epsilon": 1}, {"noise": 2}])
@pytest.mark.parametrize(
    "second", [{"epsilon": 1}, {"epsilon": 8}, {"epsilon": 1, "worker": 3, "neighbours": ["worker-0"]}]
)
def test_the_first_epsilon_limits_the_default_ledger(tmp_path, first, second):
    spend(tmp_path, "first", **first)
    with pytest.raises(BudgetError, match="of the first run"):
        spend(tmp_path, "second", **second)
    (tmp_path / "default/unlimited").touch()
    spend(tmp_path, "second", **second)


def test_simulations_and_other_workers_of_the_host_leave_the_default_limit_alone(tmp_path):
    spend(tmp_path, "before", is_simulated=True, epsilon=0.5)
    spend(tmp_path, "first", worker=0, neighbours=["worker-1"])
    spend(tmp_path, "first", worker=1, neighbours=["worker-0"])
    spend(tmp_path, "after", is_simulated=True)


def test_the_first_run_can_continue_beyond_the_default_limit(tmp_path):
    spend(tmp_path / "a", "first", epsilon=1)
    spend(tmp_path / "a", "first", steps=range(10, 20), epsilon=3)
    spend(tmp_path / "b", "first", noise=2)
    spend(tmp_path / "b", "first", steps=range(10, 20), noise=2)
    with pytest.raises(BudgetError, match="of the first run"):
        spend(tmp_path / "b", "second", noise=2)


def test_runs_in_a_ledger_of_version_1_continue_and_new_ones_are_limited(tmp_path):
    (tmp_path / "default").mkdir()
    terms = {"purpose": "test, worker-0", "rate": 0.1, "noise": 2, "planned": 10, "gradients": 5}
    lines = [json.dumps({"account": f"{run}-0", "directory": run, **terms}) + "\n" for run in ("first", "second")]
    (tmp_path / "default/charges.jsonl").write_text("".join(lines))
    spend(tmp_path, "second", steps=range(5, 10), noise=2)
    with pytest.raises(BudgetError, match="of the first run"):
        spend(tmp_path, "third", noise=2)


def test_only_the_site_learns_that_most_examples_fail(tmp_path):
    def view(weight):
        directory = tmp_path / str(weight)
        with private_node(classifier(), directory, state=str(directory / "state")) as node:
            answers = []
            for step in range(mechanism.FAILURE_WINDOW + 2):
                node.begin_gradient(np.full(node.length, weight), step)
                answers.append(node.answer())
            return answers, node.printed()

    assert view(np.inf) == view(0)
    assert "most examples were unusable" in Ledger(str(tmp_path / "inf")).statement()
    assert "most examples" not in Ledger(str(tmp_path / "0")).statement()
    assert (tmp_path / "inf/state/warnings.txt").read_text().count("most examples") == 1
    assert not (tmp_path / "0/state/warnings.txt").exists()


def last_answer(directory, steps, start, state="state", ledger="ledger"):
    """That of a process which computes these of 10 steps."""
    with private_node(classifier(), directory / ledger, {"noise": 1}, steps=10, state=str(directory / state)) as node:
        node.gradient_facts["privacy"]["start"] = start
        for step in steps:
            node.begin_gradient(node.start(), step)
            answer = node.answer()
        return answer


@pytest.mark.parametrize("start, state", [("resumed", "state"), ("unknown", "state"), ("resumed", "moved")])
def test_a_run_keeps_its_epsilon_without_the_state(tmp_path, start, state):
    last_answer(tmp_path, range(3), "new")
    shutil.rmtree(tmp_path / "state")
    found = last_answer(tmp_path, [3], start, state)["epsilon"]
    assert found == last_answer(tmp_path, range(4), "new", "other")["epsilon"]


@pytest.mark.parametrize("start, step", [("new", 0), ("unknown", 0), ("unknown", 1)])
def test_a_new_run_in_the_same_directory_has_its_own_account(tmp_path, start, step):
    last_answer(tmp_path, range(10), "new")
    shutil.rmtree(tmp_path / "state")
    last_answer(tmp_path, [step], start)
    assert "worker-0: 1 gradients" in Ledger(str(tmp_path / "ledger")).statement()


def test_a_second_run_names_what_both_have_spent(tmp_path):
    first, second = [last_answer(tmp_path, range(3), "new", state) for state in "ab"]
    assert first["ledger_epsilon"] == first["epsilon"] == second["epsilon"]
    assert second["ledger_epsilon"] == pytest.approx(last_answer(tmp_path, range(6), "new", "c", "other")["epsilon"])


def test_the_noise_does_not_tell_the_exact_number_of_examples(tmp_path):
    def epsilon(count):
        program = classifier(data=(torch.randn(count, 4), torch.arange(count) % 3))
        with private_node(program, tmp_path / f"ledger-{count}", {"noise": 1}, steps=10) as node:
            node.begin_gradient(node.start(), 0)
            return node.answer()["epsilon"]

    assert epsilon(97) == epsilon(98) == epsilon(104) != epsilon(200)


def test_a_worker_without_its_ledger_never_reports_a_total_again(tmp_path):
    last_answer(tmp_path, [0], "new")
    last_answer(tmp_path, [0], "new", state="another run", ledger="other")
    for step in 1, 2:
        answer = last_answer(tmp_path, [step], "resumed", ledger="other")
        assert "epsilon" not in answer
        assert answer["is_epsilon_unknown"]


def test_a_run_that_goes_on_without_noise_states_no_epsilon(site, monkeypatch):  # noqa: F811
    site("ledger invented --limit none")
    monkeypatch.setenv("BYZSGD_LEDGER", "invented")
    site("launch site.yaml --run-directory run --set training.steps=2")
    assert '"epsilon"' in Path("run/summary.json").read_text()
    site("resume run --code program.py --set training.steps=4 --set training.privacy=null")
    assert '"epsilon"' not in Path("run/summary.json").read_text()


def test_the_terminal_and_the_summary_of_a_launched_worker(site):  # noqa: F811
    # Examples fail at all models but the initial one.
    model = """
import torch
class Fragile(torch.nn.Linear):
    def reset_parameters(self):
        torch.nn.init.ones_(self.weight)
        torch.nn.init.zeros_(self.bias)
    def forward(self, rows):
        return super().forward(rows) / (self.bias == 0) if self.training else super().forward(rows)
"""
    Path("program.py").write_text(model + PROGRAM.replace("torch.nn.Linear", "Fragile"))
    assert "worker-0: most examples" in site("launch site.yaml --run-directory run --set training.steps=15")
    holders = [str(path) for path in Path("run").rglob("*.*") if b"most examples" in path.read_bytes()]
    assert holders == ["run/nodes/worker-0/program-state/warnings.txt"]
    worker = json.loads(Path("run/summary.json").read_text())["workers"][0]
    assert worker["ledger_epsilon"] >= worker["epsilon"] > 0
    site("report run --output report.html")
    assert "ledger total" not in Path("report.html").read_text()
    Path("byzsgd/ledgers/scans/charges.jsonl").unlink()
    assert "cannot find in its ledger" in site("resume run --code program.py --set training.steps=17")
    assert '"epsilon"' not in Path("run/summary.json").read_text()
