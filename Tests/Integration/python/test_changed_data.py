"""What commands do if a program's data have changed, or differ between its processes."""

import json
import pathlib
import subprocess

import numpy as np
import pytest
from test_installed import COMMAND, as_a_user, output_of  # noqa: F401 (a fixture)

# The weight grows by 1 in each step. Its loss is the distance from a target in the data directory.
COUNTING = """
import byzsgd, io, numpy as np, sys
sys.stdout = io.TextIOWrapper(sys.stdout.buffer)
for task in byzsgd.tasks({"weight": [0.0]}, moves=True):
    rows, target = np.loadtxt("data/numbers.txt")
    loss = abs(task.parameters["weight"][0] - target)
    if task.gradient:
        task.worker.share(np.arange(rows), contiguous=False)
        task.gradient["weight"] = -1
        if task.validates:
            task.validated(loss)
    task.answer(loss, hash=hash("word") % 1000)
"""


def write(rows=20, target=2):
    pathlib.Path("data").mkdir(exist_ok=True)
    pathlib.Path("data/numbers.txt").write_text(f"{rows} {target}")


@pytest.fixture(autouse=True)
def job(as_a_user):  # noqa: F811 (a fixture)
    write()
    pathlib.Path("program.py").write_text(COUNTING)
    fields = "model: {python: program.py}", "training: {steps: 4, evaluate_every: 1}", "servers: {count: 1}"
    pathlib.Path("job.yaml").write_text("\n".join([*fields, "workers: {count: 2}"]))


def resume():
    command = [COMMAND, "resume", "run", "--code=program.py", "--set=training.steps=8", "--quiet"]
    return subprocess.run(command, capture_output=True, text=True)


def best_weight(*options):
    output_of(COMMAND, "export", "--best", "run", "best.safetensors", *options)
    content = pathlib.Path("best.safetensors").read_bytes()
    pathlib.Path("best.safetensors").unlink()
    return np.frombuffer(content[-4:], np.float32).item()


@pytest.mark.parametrize("command", ["simulate", "launch"])
def test_a_run_resumes_only_with_the_same_shares(command):
    output_of(COMMAND, command, "job.yaml", "--run-directory=run", "--quiet")
    write(rows=21)
    refused = resume()
    assert refused.returncode
    assert "worker.share gives this worker other rows" in " ".join((refused.stdout + refused.stderr).split())
    write(rows=20)
    assert resume().returncode == 0


@pytest.mark.parametrize("target, best", [(2, 2), (8.25, 8), (0.75, 1)])
def test_the_best_model_is_that_of_todays_test_data(target, best):
    output_of(COMMAND, "simulate", "job.yaml", "--run-directory=run", "--quiet")
    write(target=target)
    assert resume().returncode == 0
    assert best_weight() == best
    assert json.loads(pathlib.Path("run/summary.json").read_text())["best"]["value"] == abs(best - target)
    if target > 4:
        assert best_weight("--node=worker-0") == best


def test_all_processes_hash_alike(monkeypatch):
    def hashed(seed):
        monkeypatch.setenv("PYTHONHASHSEED", seed)
        return json.loads(output_of(COMMAND, "simulate", "job.yaml", "--json", "--quiet"))["metrics"]["hash"]

    assert hashed("1") == hashed("2")


def test_a_sweep_repeats_its_runs_only_if_data_have_changed():
    def sweep():
        return output_of(COMMAND, "sweep", "grid.yaml", "--directory=sweep", "--format=csv")

    pathlib.Path("grid.yaml").write_text("topology: job.yaml\naxes: {seed: [1]}\nmetric: loss\n")
    first = sweep()
    output_of(COMMAND, "simulate", "job.yaml", "--quiet")
    pathlib.Path("notes.md").write_text("The first sweep has ended.")
    assert sweep() == first
    assert len(list(pathlib.Path("sweep/runs").iterdir())) == 1
    pathlib.Path("data/nodes").touch()
    sweep()
    write(target=104)
    assert "100" in sweep()


def test_a_sweep_notices_files_outside_of_the_data_directory():
    def sweep():
        return output_of(COMMAND, "sweep", "grid.yaml", "--directory=sweep", "--format=csv")

    pathlib.Path("empty").mkdir()
    pathlib.Path("grid.yaml").write_text("topology: job.yaml\nset: {data.path: empty}\naxes: {seed: [1]}\nmetric: loss")
    sweep()
    write(target=104)
    assert "100" in sweep()
    assert pathlib.Path("sweep/results-1.csv").exists()


def test_named_data_must_be_used():
    def error_of(*arguments):
        return subprocess.run([COMMAND, *arguments], capture_output=True, text=True).stderr

    pathlib.Path("new").mkdir()
    assert "--data: the program has neither" in error_of("try", "program.py", "--set=training.steps=2", "--data=new")
    [run] = pathlib.Path("runs").iterdir()
    evaluate = "evaluate", run, "program.py", "--validation"
    assert "--data: the program has neither" in error_of(*evaluate, "--data=new")
    output_of(COMMAND, *evaluate, "--data=data")
    pathlib.Path("program.py").write_text(COUNTING.replace("if task.gradient:", "if task.worker and task.worker.path:"))
    output_of(COMMAND, *evaluate, "--data=new")


FROZEN = """
import byzsgd, sys, torch
def model():
    layers = torch.nn.Sequential(torch.nn.Linear(1, 50).requires_grad_(False), torch.nn.Linear(50, 1))
    # None of these is among the samples.
    layers[0].bias.data[1:7] *= float(open("scale.txt").read())
    return layers
byzsgd.train(model, torch.nn.MSELoss(), lambda worker: (torch.ones(4, 1), torch.ones(4, 1)))
"""


def test_frozen_tensors_must_be_those_of_the_topology():
    pathlib.Path("program.py").write_text(FROZEN)
    pathlib.Path("scale.txt").write_text("1")
    output_of(COMMAND, "describe", "job.yaml")
    pathlib.Path("scale.txt").write_text("1.001")
    output_of(COMMAND, "simulate", "job.yaml", "--quiet")
    pathlib.Path("scale.txt").write_text("2")
    refused = subprocess.run([COMMAND, "simulate", "job.yaml", "--quiet"], capture_output=True, text=True)
    assert "its frozen tensor 0.bias has other values" in " ".join(refused.stderr.split())
    output_of(COMMAND, "describe", "job.yaml")
    output_of(COMMAND, "simulate", "job.yaml", "--quiet", "--set=seed=5", "--run-directory=run")
    output_of(COMMAND, "export", "run", "other.safetensors", "program.py")
    output_of(COMMAND, "simulate", "job.yaml", "--quiet", "--set=initial_model=other.safetensors")
