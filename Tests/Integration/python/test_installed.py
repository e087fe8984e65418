"""What `pip install` gives: the command, the library and the package, without any variable BYZSGD_*."""

import importlib.metadata
import json
import math
import os
import pathlib
import subprocess
import sys
import sysconfig

import pytest

import byzsgd

COMMAND = pathlib.Path(sysconfig.get_path("scripts"), "byzsgd")
EVERYTHING = pathlib.Path(__file__).resolve().with_name("everything.py")
SMALL = "model: {analytic: quadratic}\ntraining: {steps: 20}\nservers: {count: 1}\nworkers: {count: 1}\n"


@pytest.fixture(autouse=True)
def as_a_user(monkeypatch, tmp_path):
    for name in list(os.environ):
        if name.startswith("BYZSGD_"):
            monkeypatch.delenv(name)
    monkeypatch.chdir(tmp_path)


def output_of(*command):
    result = subprocess.run(command, capture_output=True, text=True)
    assert result.returncode == 0, result.stderr
    return result.stdout


def python(code):
    return output_of(sys.executable, "-c", code).strip()


def test_all_parts_have_one_version():
    assert byzsgd.__version__ == importlib.metadata.version("byzsgd")
    assert byzsgd.__version__ in output_of(COMMAND, "--version").split()


def test_the_package_declares_its_types():
    assert pathlib.Path(byzsgd.__file__).with_name("py.typed").is_file()


def test_aggregate_finds_its_library():
    assert python("import byzsgd; print(byzsgd.aggregate([[1], [2], [90]], 'median', f=1))") == "[2.]"


def test_the_package_does_not_import_pytorch():
    assert python("import byzsgd, sys; print('torch' in sys.modules)") == "False"


def test_the_command_trains_an_example():
    output = output_of(COMMAND, "simulate", byzsgd.example("mnist.yaml"), "--set=training.steps=5")
    assert "completed: 5 steps" in output


def test_a_traceback_has_only_the_frames_of_the_program():
    """The program runs with the nodes' copy of the package, which is not installed and still knows its version."""
    pathlib.Path("model.py").write_text(
        "import byzsgd\n\ndef initial(random):\n    raise KeyError(byzsgd.__version__)\n\nbyzsgd.tasks(initial)\n"
    )
    result = subprocess.run([COMMAND, "try", "model.py"], capture_output=True, text=True)
    assert f"KeyError: '{byzsgd.__version__}' (line 4)" in result.stderr
    frames = [line for line in result.stderr.splitlines() if line.lstrip().startswith("File ")]
    assert frames and all("model.py" in frame for frame in frames), result.stderr


@pytest.mark.parametrize("command", ["try", "simulate", "launch"])
def test_a_whole_run_equals_pytorch_alone(command):
    """Modules of all kinds, with a trusted server and a worker."""
    topology = f"model: {{python: {EVERYTHING}}}\nservers: {{count: 1}}\nworkers: {{count: 1}}\n"
    pathlib.Path("all.yaml").write_text(topology)
    source = [EVERYTHING] if command == "try" else ["all.yaml", "--code", EVERYTHING]
    fields = ["training.steps=20", "training.learning_rate=0.1", "training.momentum={at: none}"]
    fields.append("training.cooldown_steps=0")
    output_of(COMMAND, command, *source, "--run-directory", "run", *(f"--set={field}" for field in fields))
    output_of(COMMAND, "export", "run", "model.safetensors")
    comparison = output_of(sys.executable, "-W", "ignore", EVERYTHING, "model.safetensors")
    assert comparison == "146 tensors of 29 modules are equal to those of PyTorch alone\n"


def test_balance_reaches_a_program():
    """Inputs say nothing, so the model learns the frequencies that it sees. One example in 20 has the class 1."""
    pathlib.Path("rare.py").write_text(
        "import byzsgd, torch\n"
        "examples = torch.zeros(20, 1), torch.tensor([1] + 19 * [0])\n"
        "loss = torch.nn.CrossEntropyLoss()\n"
        "byzsgd.train(lambda: torch.nn.Linear(1, 2), loss, lambda worker: examples, lambda server: examples)\n"
    )
    fields = ["--set=training.steps=200", "--set=training.balance=classes"]
    summary = json.loads(output_of(COMMAND, "try", "rare.py", "--json", *fields))
    # Without balancing, the loss would be 0.2.
    assert summary["loss"] == pytest.approx(math.log(2), abs=0.1)


@pytest.mark.parametrize("source", [[], ["--topology", "small.yaml"]])
@pytest.mark.parametrize(("cooldown", "resumed"), [("null", 20), ("0", 0)])
def test_a_resumed_run_keeps_its_kind_of_cooldown(source, cooldown, resumed):
    pathlib.Path("small.yaml").write_text(SMALL)
    output_of(COMMAND, "launch", "small.yaml", "--run-directory=run", f"--set=training.cooldown_steps={cooldown}")
    command = [COMMAND, "resume", "run", *source, "--set=training.steps=40"]
    result = subprocess.run(command, capture_output=True, text=True, check=True)
    assert f"(training.cooldown_steps: {resumed})" in result.stderr
    assert f"  cooldown_steps: {resumed}\n" in pathlib.Path("run/topology.yaml").read_text()


def test_a_first_run_names_its_report_and_the_lesson():
    """scripts/run passes this option."""
    pathlib.Path("small.yaml").write_text(SMALL)
    command = [COMMAND, "launch", "small.yaml", "--run-directory=run", "--suggest-next"]
    lines = subprocess.run(command, capture_output=True, text=True, check=True).stderr.splitlines()
    report, lesson = (line.split()[-1] for line in lines[-2:])
    assert "completed: 20 steps" in pathlib.Path(report).read_text()
    assert (EVERYTHING.parents[3] / lesson).is_file()


TABLES = """
import byzsgd, pandas, sys, torch
table = pandas.DataFrame({"null": [1.0, 0], "a: b": [0.0, 1]})
def data(node):
    order = 1 if getattr(node, "index", 1) == len(sys.argv) - 1 else -1
    return table.iloc[:, ::order], pandas.Series(["yes", "no"], dtype="category")
byzsgd.train(lambda: torch.nn.Linear(2, 2), torch.nn.functional.cross_entropy, data, data)
"""
TWO_SITES = (
    "model: {python: program.py}\ntraining: {steps: 40, learning_rate: 1}\nservers: {count: 1}\nworkers: {count: 2}\n"
)


def test_names_reach_all_nodes_and_survive_a_new_topology():
    pathlib.Path("program.py").write_text(TABLES)
    pathlib.Path("two.yaml").write_text(TWO_SITES)
    assert json.loads(output_of(COMMAND, "launch", "two.yaml", "--run-directory=run", "--json"))["loss"] < 0.1
    # With an argument, worker-0 has the other order.
    resumed = output_of(COMMAND, "resume", "run", "--topology=two.yaml", "--set=training.steps=41", "--json", "--", "x")
    assert json.loads(resumed)["loss"] < 0.1


STOPPING = """
import byzsgd, pathlib, torch
run = byzsgd.join(torch.nn.Linear(1, 1))
for epoch in run.epochs(40):
    run.step()
    if run.worker.index == 0 and epoch == 3:
        break
pathlib.Path(run.file("saved")).write_text(str(epoch))
"""


@pytest.mark.parametrize("command", ["simulate", "launch"])
def test_scripts_come_to_their_end_when_the_run_stops(command):
    pathlib.Path("program.py").write_text(STOPPING)
    pathlib.Path("two.yaml").write_text(TWO_SITES.replace(", learning_rate: 1", ""))
    output = subprocess.run([COMMAND, command, "two.yaml"], capture_output=True, text=True).stdout
    assert output.startswith("stopped")
    assert " ".join(output.split()).count("the script's loops end early") == 1
    assert pathlib.Path("saved-worker-1").read_text() in ("3", "4")
