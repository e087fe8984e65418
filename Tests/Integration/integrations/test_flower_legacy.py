"""Apps of Flower's legacy API: with a `pyproject.toml`, as a pair of scripts, and as a simulation."""

import json
import random
import re
import runpy
import shlex
import subprocess
from importlib.util import find_spec

import flwr
import numpy as np
import pytest
from flower_project import HERE, PARTITIONED, TRUSTED, Project, free_port

PAIR = ', server: server.py 3, client: "client.py --id {index}"'
SIMULATION = ", server: -m parts.simulation"
KINDS = {"project": "", "pair": PAIR, "simulation": SIMULATION, "apps": ", server: simulated_apps.py"}


@pytest.fixture
def project(tmp_path):
    return Project(tmp_path, "flower_legacy")


class Proxy:
    def __init__(self, index):
        self.cid = str(index)
        self.client = load_task()["Site"](index).to_client()

    def __getattr__(self, name):
        return lambda ins, **_: getattr(self.client, name)(ins)


def load_task():
    return runpy.run_path(HERE / "flower_legacy/parts/task.py")


@pytest.fixture
def weight_of_flower(tmp_path, monkeypatch):
    """That of Flower's own server, with three clients and three rounds."""
    monkeypatch.chdir(tmp_path)
    manager = flwr.server.SimpleClientManager()
    for index in range(3):
        manager.register(Proxy(index))
    flwr.server.Server(client_manager=manager, strategy=load_task()["strategy"]()).fit(3, timeout=None)
    return np.load("final.npz")["weight"]


@pytest.mark.parametrize("kind", KINDS)
def test_each_kind_gives_the_model_and_the_curves_of_flower(project, weight_of_flower, kind):
    project.write(model=KINDS[kind])
    printed = project.run("simulate", "--code", "app")
    for worker in range(3):
        np.testing.assert_allclose(project.model(worker)["weight"], weight_of_flower, rtol=0, atol=1e-5)
    # The sites have the losses 0, 1 and 2, on 10, 20 and 30 examples.
    central_loss = np.abs(weight_of_flower - np.arange(1, 5)).max()
    assert re.search(rf" 3 +3 +0.5000 +1.333 +{central_loss:#.4g} +3.000", printed)
    assert re.search(r" 0 +3 +- +- +5.000 +0.000", printed)
    project.byzsgd("report", "run", "--output", "report.html")
    page = (project.path / "report.html").read_text()
    assert re.search(rf"Federated loss by round.*1\.333.*Centralised loss by round.*{central_loss:#.4g}", page, re.S)


def test_scripts_survive_attackers_and_a_killed_worker(project):
    others = ", ".join(f"{{id: worker-{index}}}" for index in range(1, 7))
    nodes = f"""
servers: {{count: 5, byzantine: 1}}
workers: {{byzantine: 2, nodes: [{{id: worker-0, arguments: [--deadly-round, 3]}}, {others}]}}
quorum: {{start_grace_ms: 120000, linger_ms: 120000}}
faults: {{server-4: reversed, worker-5: "reversed:scale=10", worker-6: "reversed:scale=10"}}
"""
    project.write(nodes, model=PAIR.replace("3", "20"))
    project.run("launch")
    assert project.summary()["workers"][0]["restarts"] == 1
    for worker in range(5):
        np.testing.assert_allclose(project.model(worker)["weight"], [1, 2, 3, 4], atol=0.1)
        assert (project.output(worker) / "ended.txt").read_text() == f"{worker}"
        names = json.loads((project.output(worker) / "results/names.json").read_text())
        assert names == [[number, f"{worker}"] for number in range(1, 21)]


def test_scripts_are_resumed_exported_and_evaluated(project, weight_of_flower):
    project.write(model=PAIR.replace("3", "2"))
    project.run("launch")
    project.byzsgd("resume", "run", "--set", "training.steps=3", "--set", "model.server=server.py 3", "--code", "app")
    np.testing.assert_allclose(project.model()["weight"], weight_of_flower, rtol=0, atol=1e-5)
    for name in (f"round-{number}.npy" for number in range(4)):
        np.testing.assert_allclose(np.load(project.output() / name), np.load(name), rtol=0, atol=1e-5)
    project.byzsgd("export", "run", "model.safetensors")
    assert "accuracy 0.5000" in project.byzsgd("evaluate", "model.safetensors", "run.yaml")


@pytest.mark.parametrize("kind", KINDS)
def test_a_site_runs_each_kind_in_its_sandbox(project, kind):
    nodes = f"""
data: {{path: data}}
training: {{steps: 3, examples_per_round: 200}}
servers: {{byzantine: 0, nodes: [{{id: server-0, site: alpha, address: "tcp://127.0.0.1:{free_port()}"}}]}}
workers: {{byzantine: 0, nodes: [{{id: worker-0, site: alpha}}]}}
"""
    project.write(nodes, model=KINDS[kind] + PARTITIONED)
    project.accept("--no-trial", "--launch")
    project.byzsgd("evaluate", "runs/run", "--compare-alone")
    # Only with four calls in each round.
    np.testing.assert_allclose(project.model(directory="runs/run")["weight"], [1, 2, 3, 4], atol=0.03)


@pytest.mark.parametrize("named", ["app", "app/server.py", "app/client.py"])
def test_try_says_how_to_name_scripts(project, named):
    (project.path / "app/pyproject.toml").unlink()
    (command,) = re.findall("to try it.*: byzsgd (.*)", project.byzsgd("try", named, status=64))
    words = shlex.split(command.replace("server.py", "server.py 2"))
    assert "required: --id" in project.byzsgd(*words, status=64)
    assert "2 steps" in project.byzsgd(*words, "--", "--id", "0")


def test_try_names_scripts_although_it_finds_no_call_of_start_server(project):
    (project.path / "app/pyproject.toml").write_text('[project]\nname = "plain"\n')
    (project.path / "app/server.py").write_text("from a.b.c.rounds import serve\nserve()\n")
    for name in "parts/simulation.py", "simulated_apps.py":
        (project.path / "app" / name).unlink()
    assert "--set 'model.server=server.py' --set 'model.client=client.py'" in project.byzsgd("try", "app", status=64)
    (project.path / "app/server.py").rename(project.path / "app/main.py")
    assert "If the app consists of scripts, name them" in project.byzsgd("try", "app", status=64)
    (project.path / "app/pyproject.toml").unlink()
    assert "If the app consists of scripts, name them" in project.byzsgd("try", "app", status=64)


def test_hosts_get_the_scripts_that_init_has_found(project):
    nodes = "--host", "127.0.0.1", "--servers", "1", "--port", free_port()
    project.byzsgd("init", *nodes, "--model", "app/server.py", "--output", "run.yaml")
    project.byzsgd("keys", "run.yaml")
    options = "--ssh", project.fake_ssh(), "--set", "model.server=server.py 2", "--", "--id", "0"
    assert "app/parts/task.py" in project.run("launch", "--over", "ssh", *options)


def test_a_saved_initial_model_replaces_the_client_at_servers(project, weight_of_flower):
    project.byzsgd("try", "app", "--run-directory", "trial")
    project.edit("parts/task.py", "return [np.full(4, -1.0), np.array(7)]", "open('private.csv')")
    project.write(model=PAIR)
    (name,) = re.findall(r"copy (\S+) from its files", project.run("simulate", status=64))
    (project.output(directory="trial") / name).rename(project.path / "app" / name)
    project.run("simulate")
    np.testing.assert_allclose(project.model()["weight"], weight_of_flower, rtol=0, atol=1e-5)


def test_each_client_script_draws_its_own_numbers(project):
    project.edit("client.py", "signal.signal(", 'Path("drawn").write_text(str(__import__("random").random()))\nprint(')
    project.write(model=PAIR)
    project.run("simulate")
    assert len({(project.output(worker) / "drawn").read_text() for worker in range(3)}) == 3


@pytest.mark.parametrize(
    "model, name, place, indentation",
    [(PAIR, "client.py", "signal.signal(", ""), (SIMULATION, "parts/simulation.py", "return Site", "    ")],
)
def test_the_noise_of_scripts_does_not_follow_from_the_seed(project, model, name, place, indentation):
    project.edit(
        name, place, f'print(normal(), gauss(0, 1), file=open("noise", "w"), flush=True)\n{indentation}{place}'
    )
    path = project.path / "app" / name
    path.write_text(f"from random import gauss\nfrom numpy.random import normal\n{path.read_text()}")
    project.write(TRUSTED.replace("count: 3", "count: 1"), model=model)
    noise = set()
    for directory in "first", "second":
        project.run("launch", "--code", "app", directory=directory)
        noise.update((project.output(directory=directory) / "noise").read_text().split())
    assert len(noise) == 4


def test_data_cannot_supply_a_script(project):
    (project.path / "app/nothing").mkdir()
    (project.path / "app/parts/planted.py").write_text("raise SystemExit('it ran')")
    topology = "model: {flower: ., server: parts/planted.py}\ndata: {path: ..}"
    (project.path / "app/nothing/run.yaml").write_text(topology + TRUSTED)
    assert "the app has no file parts/planted.py" in project.byzsgd("describe", "app/nothing/run.yaml", status=1)


def test_a_client_keeps_its_seeds_but_hides_the_noise_of_its_mod(project):
    project.edit("parts/task.py", "TRUTH =", "import random\nrandom.seed(1)\nnp.random.seed(1)\nTRUTH =")
    drawing = 'print(random.random(), np.random.rand(), file=open("drawn", "a"), flush=True)'
    project.edit("parts/task.py", "assert not has_strategy", drawing)
    project.edit("parts/task.py", "np.array(7)", "np.zeros(1)")
    project.edit("parts/components.py", "from .task", "from flwr.client.mod import LocalDpMod\nfrom .task")
    project.edit("parts/components.py", "to_client())", "to_client(), mods=[LocalDpMod(1, 1, 10, 0.1)])")
    project.write(TRUSTED.replace("count: 3", "count: 1"))
    project.run("launch")
    project.run("launch", directory="again")
    python = random.Random(1)
    expected = [[python.random(), number] for number in np.random.RandomState(1).rand(3)]
    assert np.loadtxt(project.output() / "drawn").tolist() == expected
    assert (project.model()["weight"] != np.load(project.output(directory="again") / "final.npz")["weight"]).all()


def test_scripts_share_no_library_and_load_no_other(project):
    # Older versions of Flower always load TensorFlow, for this module.
    if not find_spec("flwr.server.utils.tensorboard"):
        (project.path / "app/tensorflow.py").write_text("raise SystemExit('TensorFlow was loaded')")
    project.edit("parts/task.py", "TRUTH =", "assert not hasattr(os, 'is_taken')\nos.is_taken = True\nTRUTH =")
    project.write(model=PAIR)
    assert "the app's number of rounds is 3" in project.byzsgd("describe", "run.yaml")


def test_a_host_without_data_describes_an_app(project):
    project.edit("parts/task.py", "assert not has_strategy", "open('private.csv')")
    project.edit("parts/task.py", 'metrics["name"]', '""')
    project.write()
    assert "the app's number of rounds is 3" in project.byzsgd("describe", "run.yaml")


def test_a_simulated_client_gets_arguments_and_plain_values(project):
    project.edit("parts/task.py", "not has_strategy", "os.sys.argv[1:] == ['--fast']")
    project.edit("parts/task.py", '"round": number', '"round": type("Local", (int,), {})(number)')
    project.write(model=f"{SIMULATION} --fast")
    assert "the app's number of rounds is 3" in project.byzsgd("describe", "run.yaml", "--code", "app")


def test_a_killed_client_is_started_again(project, weight_of_flower):
    project.edit("parts/task.py", "int(node)", "os.getpid()")
    nodes = "nodes: [{id: worker-0}, {id: worker-1, arguments: [--deadly-round, 2]}, {id: worker-2}]"
    project.write(TRUSTED.replace("count: 3", nodes), model=PAIR)
    project.run("launch")
    assert (project.output(1) / "killed").exists()
    np.testing.assert_allclose(project.model(1)["weight"], weight_of_flower, rtol=0, atol=1e-5)


def test_a_warning_reaches_a_terminal_once(project):
    reading = "type('Reading', (FedAvg,), {'aggregate_evaluate': lambda *_: (0, {})})"
    project.edit("parts/task.py", "return FedAvg(", f"return {reading}(")
    project.write()
    assert project.byzsgd("simulate", "run.yaml", errors=subprocess.STDOUT).count("only one reply") == 1


def test_another_number_of_simulated_clients_is_named(project):
    project.write(TRUSTED.replace("count: 3", "count: 4"), model=SIMULATION)
    assert "simulates 3 clients, but the run has 4 workers" in project.run("simulate", "--code", "app", status=64)
    project.edit("parts/simulation.py", "num_clients=3", "num_clients=9")
    assert "simulates 9 clients" in project.run("simulate", "--code", "app", status=64)


def test_a_simulation_script_needs_the_partition_of_a_worker_with_a_configuration(project):
    project.write(model=f"{SIMULATION}, node_config: {{device: cpu}}")
    assert "the node_config lacks partition-id" in project.run("simulate", "--code", "app", status=64)


OWN_SERVER = "server=type('Own', (flwr.server.Server,), {})(client_manager=None)"


@pytest.mark.parametrize(
    "name, old, new, sentence",
    [
        ("server.py", "strategy=strategy()", OWN_SERVER, "its own subclass of Server, Own"),
        ("server.py", "history =", "for _ in 1, 2: history =", "starts Flower more than once"),
        ("server.py", "os.mkdir", "sys.exit()\nos.mkdir", "without calling start_server"),
        ("server.py", "os.mkdir", "flwr.server.workflow.DefaultWorkflow()(0, 0)\nos.mkdir", "secure aggregation"),
        ("client.py", "import signal", "try: {}['cause']\nexcept KeyError: exit(1)", "KeyError: 'cause'"),
        ("client.py", "import signal", "from flwr.common import Weights", "another version of Flower"),
        ("client.py", "start_numpy_client(", "dict(", "without calling start_client"),
        ("parts/task.py", "import FedAvg", "import FedMedian as FedAvg", "the strategy changes the average"),
        ("parts/task.py", "clients=3", "clients=100", "at least 100 clients (min_available_clients)"),
        ("parts/task.py", "-1.0), np.array(7)", "-1), np.zeros(1)", "has integers, but is trained"),
        ("parts/task.py", "def get_parameters", "def other", "the strategy needs initial_parameters"),
    ],
)
def test_scripts_that_cannot_work_are_refused_before_the_run(project, name, old, new, sentence):
    project.edit(name, old, new)
    project.write(model=PAIR)
    assert sentence in project.run("launch", status=64)
