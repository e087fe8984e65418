"""Private gradients, their accounting, and the ledger."""

import contextlib
import copy
import itertools
import json
import math
import os
import random
import re
import shutil
import signal
import subprocess
import sys
import threading
import uuid
from pathlib import Path

import numpy as np
import opacus
import pytest
import torch
from torch import nn

import byzsgd
from byzsgd._errors import BudgetError
from byzsgd._privacy import accounting
from byzsgd._privacy import mechanism as privacy
from byzsgd._privacy.ledger import Account, Ledger

sys.path.append(str(Path(__file__).parents[1] / "python"))
from node import Failed, Node  # noqa: E402
from proposals import exchange_keys  # noqa: E402

# Tests fork this process.
torch.set_num_threads(1)
# Each fork would otherwise repeat the imports of the first call.
torch.func.grad(torch.sin)(torch.zeros(()))


def request(ledger, **settings):
    amount = {} if "noise" in settings else {"epsilon": 1}
    settings = {"clip": 1, "delta": 1e-5, "reserve": 1, **amount, **settings}
    return {"settings": settings, "name": "test", "is_trial": False, "ledger": str(ledger)}


def private_node(program, ledger, settings=(), **options):
    node = Node(program, **{"reproducible": False, **options})
    node.gradient_facts["privacy"] = request(ledger, **dict(settings))
    return node


def charged(ledger):
    ledger = Ledger(str(ledger))
    with ledger.locked():
        return sum(charge.gradients for charge in ledger.accounts.values())


def classifier(*layers, data=None, loss=nn.functional.cross_entropy, **options):
    def model():
        return nn.Sequential(nn.Linear(4, 4), *copy.deepcopy(layers), nn.Linear(4, 3))

    def program():
        examples = data or (torch.randn(64, 4), torch.arange(64) % 3)
        byzsgd.train(model, loss, lambda _: examples, **options)

    return program


@pytest.mark.parametrize(("rate", "noise"), list(itertools.product((0.001, 0.03, 0.3, 1), (0.8, 2, 8))))
def test_epsilon_is_that_of_another_accountant(rate, noise):
    import dp_accounting

    event = dp_accounting.PoissonSampledDpEvent(rate, dp_accounting.GaussianDpEvent(noise))
    for steps, delta in itertools.product((10, 300), (1e-5, 1e-8)):
        found = accounting.epsilon(steps * accounting.gradient_cost(rate, noise), delta)
        # At other orders, dp-accounting computes only an upper bound.
        whole = accounting.ORDERS % 1 == 0
        cost = np.where(whole, steps * accounting.gradient_cost(rate, noise), np.inf)
        renyi = dp_accounting.rdp.RdpAccountant(accounting.ORDERS[whole]).compose(event, steps).get_epsilon(delta)
        assert accounting.epsilon(cost, delta) == pytest.approx(renyi, rel=1e-6)
        if found < 50:
            # This one is nearly exact: it rounds each step's loss up by at most the interval.
            exact = dp_accounting.pld.PLDAccountant(value_discretization_interval=1e-3).compose(event, steps)
            assert exact.get_epsilon(delta) - 0.01 <= found <= renyi * (1 + 1e-6)


def test_examples_are_drawn_independently():
    draws = np.zeros((4000, 50))
    for draw in draws:
        draw[privacy.drawn(50, 0.2)] = 1
    # Seven standard deviations.
    assert abs(draws.mean(0) - 0.2).max() < 0.045
    assert draws.sum(1).var() == pytest.approx(50 * 0.2 * 0.8, rel=0.16)


def test_the_gradient_is_the_clipped_sum_with_noise(tmp_path):
    inputs = torch.randn(40, 4) * torch.logspace(-2, 2, 40)[:, None]
    targets = torch.arange(40) % 3
    inputs[3, 1] = math.nan
    targets[5] = 7

    def program():
        privacy.gaussian = lambda count: torch.ones(count, dtype=torch.float64)
        privacy.ELEMENTS["cpu"] = 35 * 6
        classifier(nn.ReLU(inplace=True), data=(inputs, targets))()

    with private_node(program, tmp_path, {"noise": 3, "clip": 2}, batch=40) as node:
        start = node.start()
        node.begin_gradient(start)
        answer = node.answer()
        found = node.vectors[1].copy()
        assert "example" not in node.printed()
    assert answer.keys() == {"loss", "epsilon", "ledger_epsilon"}
    assert answer["loss"] is None
    module = nn.Sequential(nn.Linear(4, 4), nn.ReLU(), nn.Linear(4, 3))
    total = 0
    nn.utils.vector_to_parameters(torch.from_numpy(start), module.parameters())
    for row in set(range(40)) - {3, 5}:
        loss = nn.functional.cross_entropy(module(inputs[[row]]), targets[[row]])
        gradient = nn.utils.parameters_to_vector(torch.autograd.grad(loss, list(module.parameters())))
        total = total + gradient / max(1, gradient.norm() / 2)
    np.testing.assert_allclose(found, (total + 3 * 2) / 40, atol=2e-4)


@pytest.mark.parametrize("way", ["descent", "optimizer"])
def test_each_local_step_has_its_own_noise_and_is_charged(tmp_path, way):
    def program():
        optimizer = (lambda parameters: torch.optim.SGD(parameters, 0.25)) if way == "optimizer" else None
        examples = torch.zeros(1000, 5000), torch.zeros(1000, 1)
        byzsgd.train(lambda: nn.Linear(5000, 1, False), nn.functional.mse_loss, lambda _: examples, optimizer=optimizer)

    descent = {"rate": 0.1, "decay": 0} if way == "descent" else None
    # A third of the draws are empty.
    with private_node(program, tmp_path, {"noise": 3, "clip": 2}, batch=1, local_steps=4, descent=descent) as node:
        found, _ = node.gradient(node.start())
    assert found.std() == pytest.approx(3 * 2 / math.sqrt(4), rel=0.07)
    assert charged(tmp_path) == 4


class Centered(nn.Module):
    def forward(self, rows):
        return rows - rows.mean(0)


REJECTED = {
    "max_norm of 1 would reveal": classifier(nn.Embedding(4, 4, max_norm=1)),
    "with weights of classes": classifier(loss=nn.CrossEntropyLoss(torch.ones(3))),
    r"layer 1 \(BatchNorm1d\): replace it by torch.nn.GroupNorm": classifier(nn.BatchNorm1d(4, affine=False)),
    "depends on the others in its batch": classifier(Centered()),
    "the loss must be their plain mean": classifier(loss=lambda output, _: (output @ output.T).logsumexp(1).mean()),
    "needs no closure": classifier(optimizer=torch.optim.LBFGS),
    "returned a DataLoader": classifier(data=torch.utils.data.DataLoader([(torch.zeros(4), 0)])),
}


@pytest.mark.parametrize("message", REJECTED)
def test_what_cannot_learn_is_rejected(tmp_path, message):
    with private_node(REJECTED[message], tmp_path) as node, pytest.raises(Failed, match=message):
        node.gradient(node.start())
    assert charged(tmp_path) == 0


def squeezed(output, target):
    """Fails on NaN, and on a batch of one."""
    return nn.functional.binary_cross_entropy(output[:, :1].sigmoid().squeeze(), target.float())


@pytest.mark.parametrize(
    ("loss", "input", "target", "options"),
    [
        (squeezed, math.nan, 0, {}),
        (squeezed, 1, 1, {"collate": torch.utils.data.default_collate}),
        (nn.functional.cross_entropy, 1, -100, {}),
    ],
)
def test_a_strange_example_does_not_change_the_others(tmp_path, loss, input, target, options):
    def total(count):
        inputs = torch.ones(301, 4)
        targets = torch.zeros(301, dtype=int)
        inputs[300] = input
        targets[300] = target

        def program():
            privacy.gaussian = lambda count: torch.zeros(count, dtype=torch.float64)
            classifier(data=(inputs[:count], targets[:count]), loss=loss, **options)()

        with private_node(program, tmp_path / str(count), {"noise": 1, "clip": 1000}, batch=300) as node:
            return 300 * node.gradient(node.start())[0]

    others = total(300)
    own = 0 if target != 1 else (total(301) - others)
    assert np.linalg.norm(others) > 30 and np.linalg.norm(own) < np.linalg.norm(others) / 30
    np.testing.assert_allclose(total(301), others + own, rtol=5e-4, atol=1e-3)


def test_no_model_of_the_servers_ends_a_worker(tmp_path):
    with private_node(classifier(), tmp_path) as node:
        assert np.isfinite(node.gradient(np.full_like(node.start(), 1e38))[0]).all()


def test_a_limit_excludes_a_late_backdoor(tmp_path):
    with private_node(classifier(), limited(tmp_path, 3)) as node, pytest.raises(Failed, match="the fault backdoor"):
        node.gradient(start := node.start())
        node.begin_gradient(start, 1, poison={"kind": "backdoor", "target": 1})
        node.answer()


def test_a_reproducible_site_is_rejected(tmp_path):
    with private_node(classifier(), tmp_path, reproducible=True) as node, pytest.raises(Failed, match="REPRODUCIBLE"):
        node.gradient(node.start())


CANARIES = 2000
AUDITED_STEPS = 20


def audited_view(is_member, bug, directory):
    """What a server learns from a run of which it makes the worker repeat all steps after a restart.

    The gradient of canary i is long, and only in coordinate i. Its sign is that of the model, which the server flips.
    """

    def program(restarts):
        numbers = {"seed": [1, restarts], "restart": [os.getppid(), *is_member]}.get(bug)
        if numbers:
            generator = np.random.default_rng(numbers)
            privacy.gaussian = lambda count: torch.from_numpy(generator.standard_normal(count))
        if bug == "unclipped":
            privacy.ClippedSum.factors = lambda _, norms: torch.ones_like(norms)
        examples = torch.diag(30.0 * torch.from_numpy(is_member)), torch.zeros(CANARIES, 1)
        byzsgd.train(lambda: nn.Linear(CANARIES, 1, False), nn.functional.mse_loss, lambda _: examples)

    total = 0
    for restarts, sign in enumerate((1, -1)):
        options = {"batch": CANARIES // 4, "steps": AUDITED_STEPS, "state": str(directory / "state")}
        with private_node(lambda: program(restarts), directory / "ledger", {"delta": 1e-10}, **options) as node:
            if bug == "no privacy":
                del node.gradient_facts["privacy"]
            total += sign * sum(node.gradient(np.full(CANARIES, sign), step)[0] for step in range(AUDITED_STEPS))
    return total


def lower_bound(scores, is_member):
    """The epsilon that guesses by these scores refute, with an error probability of 1e-6.

    Steinke, Nasr and Jagielski, "Privacy Auditing with One (1) Training Run", NeurIPS 2023, theorem 5.2: right guesses
    are at most binomial, as with randomized response. Delta adds at most 2 `CANARIES` delta to the probability.
    """
    from scipy.stats import beta

    guesses = CANARIES // 5
    ranked = is_member[scores.argsort()]
    right = (1 - ranked[:guesses]).sum() + ranked[-guesses:].sum()
    share = beta.ppf(1e-6 - 2 * CANARIES * 1e-10, right, 2 * guesses - right + 1)
    return max(0, math.log(share / (1 - share)))


@pytest.mark.parametrize("bug", [None, "no privacy", "seed", "unclipped", "restart"])
def test_an_audit_refutes_the_stated_epsilon_only_with_a_bug(tmp_path, bug):
    is_member = np.random.default_rng().integers(2, size=CANARIES)
    seen = audited_view(is_member, bug, tmp_path / "site")
    # The server has the program and the topology, and can run them without the canaries.
    replayed = audited_view(0 * is_member, bug, tmp_path / "server")
    bound = max(lower_bound(scores, is_member) for scores in (seen, seen - replayed))
    print(f"{bug}: epsilon is at least {bound:.2f}")
    assert bound > 3 if bug else bound < 1


def limited(directory, epsilon, examples=64):
    directory.mkdir(exist_ok=True)
    (directory / "limit.json").write_text(json.dumps({"epsilon": epsilon, "delta": 1e-5, "examples": examples}))
    return directory


def spend(ledger, key, gradients=200, **settings):
    """The epsilon of a run of 200 gradients, after so many."""
    account = Account(request(ledger, **{"reserve": 0, **settings}), key, "worker-0", 0.02, 200, 0)
    for position in range(gradients):
        assert account.pay(position)
    return account.epsilon


def test_runs_add_up_to_the_limit(tmp_path):
    limited(tmp_path, 1.5)
    assert spend(tmp_path, "first") == spend(tmp_path, "second") == pytest.approx(1, abs=0.01)
    for settings in {}, {"noise": 0.1}, {"epsilon": 1, "delta": 0.1}:
        with pytest.raises(BudgetError, match="refuses the run.* limit of the ledger .*, epsilon 1.5: 1.39"):
            spend(tmp_path, "third", **settings)
    assert charged(tmp_path) == 400


def test_running_workers_count_with_all_their_steps(tmp_path):
    def admit(key):
        return Account(request(limited(tmp_path, 1.1), reserve=0), key, "worker-0", 0.02, 200, 0)

    first = admit("first")
    first.pay(0)
    with pytest.raises(byzsgd.ProgramError, match="those of 1 other running workers would exceed"):
        admit("second")
    del first
    admit("second")


def test_a_nearly_free_run_does_not_block_later_ones(tmp_path):
    Account(request(limited(tmp_path, 8), noise=1000), "hostile", "worker-0", 1e-6, 1, 0).pay(0)
    assert spend(tmp_path, "run", epsilon=3) == pytest.approx(3, abs=0.02)


def test_a_run_may_use_the_whole_limit(tmp_path):
    assert spend(limited(tmp_path, 1), "run") <= 1


@pytest.mark.parametrize("limit", [1, 9])
def test_repeated_steps_are_paid_from_the_reserve_alone(tmp_path, limit):
    spend(limited(tmp_path, limit), "run", 190, epsilon=1.2, reserve=0.6)
    account = Account(request(tmp_path, epsilon=1.2, reserve=0.6), "run", "worker-0", 0.02, 200, 0)
    is_paid = [account.pay(position) for position in range(200)]
    assert is_paid == sorted(is_paid)
    # The steps that the run had not reached are among them.
    assert 10 <= sum(is_paid) <= 131
    assert min(limit, 1.2) - 0.01 < account.epsilon <= min(limit, 1.2)


def test_a_site_leaves_if_its_limit_is_lowered(tmp_path):
    spend(limited(tmp_path, 1), "run", 100)
    account = Account(request(limited(tmp_path, 0.5), reserve=0), "run", "worker-0", 0.02, 200, 100)
    with pytest.raises(BudgetError, match="leaves the run.*the limit of the ledger"):
        account.pay(100)


def test_a_restarted_program_of_a_simulation_keeps_its_account(tmp_path):
    sent = []
    for _ in range(2):
        with private_node(classifier(), tmp_path, {"reserve": 0}, steps=3) as node:
            node.gradient_facts["privacy"]["session"] = "one simulation"
            sent += [node.gradient(node.start(), step)[0].any() for step in range(3)]
            printed = node.printed()
    assert sent == 3 * [True] + 3 * [False]
    assert "gone back by more steps than training.privacy.reserve pays for" in printed


@pytest.mark.parametrize("steps", [20, 21])
@pytest.mark.parametrize("is_poisson", [True, False])
def test_a_script_takes_no_more_steps_than_its_accountant_plans(steps, is_poisson):
    def script():
        model = nn.Linear(4, 1)
        run = byzsgd.join(model)
        model, optimizer, loader = opacus.PrivacyEngine().make_private(
            module=model,
            optimizer=torch.optim.SGD(model.parameters(), 0.1),
            data_loader=torch.utils.data.DataLoader(torch.utils.data.TensorDataset(torch.ones(400, 4)), 100),
            noise_multiplier=1,
            max_grad_norm=1,
            poisson_sampling=is_poisson,
        )
        for _ in run.epochs(5):
            for _ in run.loader(loader):
                run.step()

    refusal = pytest.raises(Failed, match="Set training.steps to at most 20")
    with Node(script, steps=steps) as node, refusal if steps > 20 else contextlib.nullcontext():
        node.gradient(node.start())


def test_a_small_site_is_warned_before_anything_is_spent(tmp_path):
    def data(worker):
        count = [5000, 50][worker.index]
        return torch.zeros(count, 100), torch.zeros(count, dtype=int)

    def program():
        byzsgd.train(lambda: nn.Linear(100, 5), nn.functional.cross_entropy, data)

    with private_node(program, tmp_path, workers=2, batch=64, steps=100) as node:
        (warning,) = node.survey()["warnings"]
    assert re.match("with about 50 examples, worker-1 adds .* train without this site", warning)
    assert charged(tmp_path) == 0


def test_only_an_unfinished_last_line_is_forgiven(tmp_path):
    spend(tmp_path, "run", 10, reserve=1)
    path = tmp_path / "charges.jsonl"
    path.write_bytes(path.read_bytes() + b'{"account": "ru')
    spend(tmp_path, "run", 2, reserve=1)
    assert charged(tmp_path) == 12
    path.write_bytes(path.read_bytes().replace(b'"gradients": 2', b'"gradients": -2', 1))
    with pytest.raises(byzsgd.ProgramError, match="line 1 is damaged"):
        spend(tmp_path, "run", 1)


def test_a_killed_program_has_paid_for_all_that_it_has_sent(tmp_path):
    received = 0
    for _ in range(30):
        options = {"steps": random.choice((50, 500)), "settings": {"noise": 1}}
        with private_node(classifier(), tmp_path, **options) as node, contextlib.suppress(Failed, OSError):
            start = node.start()
            killer = threading.Timer(random.uniform(0, 0.03), os.kill, [node.process, signal.SIGKILL])
            for step in itertools.count():
                node.gradient(start, step)
                received += 1
                if step == 0:
                    killer.start()
        killer.join()
        assert charged(tmp_path) >= received


PROGRAM = """
import byzsgd, sys, torch
examples = torch.linspace(-1, 1, 4000)[:, None], (torch.arange(4000) >= 2000).long()
if "tasks" in sys.argv:
    for task in byzsgd.tasks({"w": [0.0]}):
        task.answer(loss=0)
byzsgd.train(lambda: torch.nn.Linear(1, 2), torch.nn.functional.cross_entropy, lambda _: examples, lambda _: examples)
"""
TOPOLOGY = """
model: {python: program.py}
training: {steps: 300, batch: 64, privacy: {clip: 1, epsilon: 1}}
checkpoint: {every: 20}
servers: {count: 1, byzantine: 0}
workers: {count: 1, byzantine: 0}
"""


@pytest.fixture
def site(tmp_path, monkeypatch):
    """Runs a command at a site whose ledger has the limit 1.1, and returns its output."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.setenv("BYZSGD_LEDGER", "scans")
    Path("program.py").write_text(PROGRAM)
    Path("site.yaml").write_text(TOPOLOGY)

    def run(command, succeeds=True):
        process = subprocess.run([sys.executable, "-m", "byzsgd", *command.split()], capture_output=True, text=True)
        assert (process.returncode == 0) == succeeds, process.stdout + process.stderr
        # A summary wraps its sentences.
        return process.stdout.replace("\n    ", " ") + process.stderr

    run("ledger scans --limit 1.1 --examples 4000")
    return run


def test_a_killed_run_is_in_the_ledger_and_resumes(site):
    command = [sys.executable, "-m", "byzsgd", "launch", "site.yaml", "--run-directory", "run"]
    metrics = Path("run/nodes/server-0/metrics.jsonl")
    moment = random.randrange(30, 200)
    steps = 0
    with subprocess.Popen(command) as launcher:
        while steps < moment:
            with contextlib.suppress(subprocess.TimeoutExpired):
                assert launcher.wait(0.01) is None
            steps = metrics.read_text().count('"selected"') if metrics.exists() else 0
        children = Path(f"/proc/{launcher.pid}/task").glob("*/children")
        for process in [launcher.pid, *(int(word) for file in children for word in file.read_text().split())]:
            os.kill(process, signal.SIGKILL)
    assert charged("byzsgd/ledgers/scans") >= metrics.read_text().count('"selected"')
    shutil.rmtree("run/nodes/worker-0/program-state")
    summary = json.JSONDecoder().raw_decode(site("resume run --code program.py --json --quiet"))[0]
    assert summary["accuracy"] > 0.9 and 0.8 < summary["workers"][0]["epsilon"] <= 1
    assert (
        "nonfinite" not in summary["workers"][0]
        and '"loss":null' in Path("run/nodes/worker-0/metrics.jsonl").read_text()
    )
    (_, line) = site("ledger").splitlines()
    assert f"epsilon {summary['workers'][0]['epsilon']:.3f} alone" in line and "site, worker-0" in line
    site("report run --output report.html")
    assert "Privacy spent by step" in Path("report.html").read_text()
    assert "refuses the run" in site("simulate site.yaml", succeeds=False)


def test_no_topology_evades_the_limit(site, monkeypatch):
    data = Path(__file__).parents[3] / "Datasets/mnist"
    Path("built-in.yaml").write_text(
        f"model: {{architecture: logistic}}\ndata: {{dataset: mnist, path: {data}}}\n"
        + TOPOLOGY[TOPOLOGY.index("servers") :]
    )
    for command in "try program.py", "launch site.yaml --set training.privacy=null", "simulate built-in.yaml":
        assert "computes only private gradients" in site(command, succeeds=False)
    assert "computes only private" in site("manifests built-in.yaml --image image", succeeds=False)
    assert "needs a program that calls byzsgd.train" in site("simulate site.yaml -- tasks", succeeds=False)
    assert "has its own BYZSGD_LEDGER" in site("check site.yaml --set launch.environment=[BYZSGD_LEDGER]", False)
    for name, message in ("", "set BYZSGD_LEDGER=scans"), ("scnas", "there is no ledger"), ("default", "no ledger"):
        monkeypatch.setenv("BYZSGD_LEDGER", name)
        assert message in site("simulate built-in.yaml", succeeds=False)


def test_checkpoints_follow_the_reserve(site):
    assert "checkpoints 3," in site("check site.yaml --set checkpoint=null --set training.privacy.reserve=0.05")
    assert "every: 20" in site("check --all site.yaml")


def test_a_limit_needs_the_number_of_examples(site):
    assert "--limit needs --examples" in site("ledger scans --limit 2", succeeds=False)


def test_a_site_with_a_limit_sends_hosts_no_data(site):
    Path("patients.csv").write_text("secret")
    Path("program.py").write_text("open('patients.csv').read()" + PROGRAM)
    Path("hosts.yaml").write_text(
        TOPOLOGY[: TOPOLOGY.index("servers")]
        + "security: none\nservers: {nodes: [{id: server-0, address: 'tcp://partner:7000'}]}\n"
        + "workers: {nodes: [{id: worker-0, host: own}]}\n"
    )
    launch = "launch hosts.yaml --over ssh --no-sandbox --dry-run"
    assert "patients.csv" not in site(launch)
    Path("code").mkdir()
    for name in "program.py", "patients.csv":
        Path("code", name).write_text(Path(name).read_text())
    refusal = site(f"{launch} --set model.python=code/program.py", succeeds=False)
    assert re.search("patients.csv.*only Python files", refusal, re.S)


def test_the_guide(tmp_path):
    root = Path(__file__).parents[3]
    guide = (root / "Documentation/privacy.md").read_text()
    previous_guide = (root / "Documentation/your-model.md").read_text()
    for name, text in re.findall(r"`([a-z-]+\.(?:py|yaml))`:\n\n```\w+\n(.*?)```", previous_guide + guide, re.S):
        (tmp_path / name).write_text(text)
    (tmp_path / "topologies").symlink_to(root / "topologies")
    (tmp_path / "Datasets").symlink_to(root / "Datasets")
    synthetic, limit, second_ledger, statement, own_loop = re.findall(r"```sh\n(.*?)```", guide, re.S)
    # An example stands in for the run on real data.
    real_run = "BYZSGD_LEDGER=patients byzsgd simulate topologies/examples/digits/private.yaml\n"
    commands = "python3 invent.py\n" + synthetic + limit + second_ledger + real_run + statement + own_loop
    commands = re.sub("simulate .*", r"\g<0> --set training.steps=2 --set training.batch=16", commands)
    variables = {"XDG_STATE_HOME": str(tmp_path), "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
    output = subprocess.check_output(["sh", "-ec", commands], cwd=tmp_path, env=os.environ | variables, text=True)
    assert "the limit is 8" in output
    assert "private, worker-6: 2 gradients" in output
    assert charged(tmp_path / "byzsgd/ledgers/default") == 4 * 2


def test_a_private_worker_never_touches_its_validation_data(tmp_path):
    with private_node(classifier(validate=lambda _: 1 / 0), tmp_path) as node:
        model = node.start()
        node.gradient_facts["validates"] = True
        node.begin_gradient(model)
        assert "validation" not in node.answer()


class OwnNorm(nn.Module):
    def forward(self, inputs):
        return nn.functional.batch_norm(inputs, torch.zeros(4), torch.ones(4), training=self.training)


class OwnCentring(nn.Module):
    def forward(self, inputs):
        return inputs - inputs.mean(0) * self.training


@pytest.mark.parametrize("layer", [OwnNorm(), OwnCentring()])
def test_a_layer_that_combines_examples_only_in_training_is_refused(tmp_path, layer):
    with private_node(classifier(layer, nn.Dropout()), tmp_path) as node, pytest.raises(Failed, match="GroupNorm"):
        node.gradient(node.start())


@pytest.mark.parametrize("layer", [nn.RReLU(), nn.Dropout()])
def test_a_random_layer_combines_no_examples(tmp_path, layer):
    with private_node(classifier(layer), tmp_path) as node:
        assert np.isfinite(node.gradient(node.start())[0]).all()


@pytest.fixture
def accept(site, tmp_path):
    """The command with which `site` accepts the private run of `site.yaml`."""
    for name in "own", "data":
        Path(name).mkdir()
    Path("own/program.py").write_text(PROGRAM.replace("lambda _: examples)", "validate=lambda _: examples)"))
    Path("site.yaml").write_text(
        "model: {python: own/program.py}\ndata: {path: data}\ntraining: {steps: 3, privacy: {clip: 1, epsilon: 1}}\n"
        f"servers: {{nodes: [{{id: server-0, site: own, address: 'ipc://@{uuid.uuid4().hex}'}}]}}\n"
        "workers: {nodes: [{id: worker-0, site: own}]}\n"
    )
    site("describe site.yaml")
    return exchange_keys(site, "site.yaml", tmp_path / "run.proposal", "own")


def test_a_private_site_measures_the_model_and_stores_no_result(site, accept):
    site(accept)
    assert "gradients" not in site("ledger scans")
    site(f"{accept} --launch")
    assert "4000 validation examples of worker-0" in site("evaluate runs/run")
    assert "3 gradients" in site("ledger scans")
    files = [path for path in Path("runs/run").rglob("*.*") if path.is_file()]
    assert [str(path) for path in files if b"recall" in path.read_bytes()] == []


def test_the_limit_holds_in_the_sandbox(site, accept):
    site("ledger scans --limit 0.5 --examples 4000")
    assert "this site refuses the run" in site(accept, succeeds=False)
    assert "this site refuses the run" in site("simulate site.yaml --sandbox", succeeds=False)
