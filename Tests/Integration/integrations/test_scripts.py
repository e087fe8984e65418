"""Ordinary scripts end in a run as they do alone: simulated, launched, and killed and resumed.

With ALL_SCRIPTS=1, all of them are tested; otherwise one of each framework.
"""

import contextlib
import json
import os
import random
import re
import signal
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

DIRECTORY = Path(__file__).parent / "scripts"
LOCAL_STEPS = 3

# The command line of each script, and the steps of its optimizer. The first of each framework is always tested.
SCRIPTS = {
    "plain.py --schedule batch --accumulate 2 --normalize": 60,
    "plain.py": 120,
    "plain.py --schedule epoch --examples 300": 114,
    "plain.py --precision bf16-mixed --schedule batch": 120,
    "plain.py --precision 64 --normalize": 120,
    "plain.py --phases 2 --schedule epoch": 120,
    "adversarial.py": 120,
    "with_trainer.py --accumulate 2 --examples 300": 60,
    "with_trainer.py": 120,
    "with_trainer.py --precision bf16 --normalize": 120,
    "with_trainer.py --length steps": 90,
    "with_trainer.py --length phases": 120,
    "with_lightning.py --schedule batch --accumulate 2 --examples 300": 60,
    "with_lightning.py --package pytorch_lightning --normalize": 120,
    "with_lightning.py --precision bf16-mixed --schedule plateau": 120,
    "with_lightning.py --precision bf16-true": 120,
    "with_lightning.py --precision 64-true --phases 2": 120,
    "with_accelerate.py --accumulate 2 --examples 300": 60,
    "with_accelerate.py --precision bf16 --normalize": 120,
    "with_keras.py": 120,
}
ALWAYS = {command.split()[0]: command for command in reversed(SCRIPTS) if command != "adversarial.py"}.values()

# Servers compute x - (x - y), which rounds. With 16 bits, such a difference can round another way, and then grows.
WEIGHTS = {32: 1e-4, 16: 0.05}
# A worker that was killed before it had saved the state of the run's checkpoint continues with other batches.
LOSS = 0.03

ENVIRONMENT = {**os.environ, "BYZSGD_REPRODUCIBLE": "1", "OMP_NUM_THREADS": "1"}
BYZSGD = [sys.executable, "-m", "byzsgd"]


def execute(directory, *command):
    process = subprocess.run(command, cwd=directory, env=ENVIRONMENT, capture_output=True, text=True)
    logs = "".join(path.read_text()[-3000:] for path in directory.glob("run/nodes/*/log.txt"))
    assert process.returncode == 0, process.stdout[-3000:] + process.stderr[-3000:] + logs
    return process.stderr + process.stdout


def prepared(directory, model, steps):
    """Makes a directory with a topology of one server and one worker, whose first line is `model`."""
    directory.mkdir()
    (directory / "run.yaml").write_text(
        f"{model}\n"
        f"training: {{steps: {steps // LOCAL_STEPS}, local_steps: {LOCAL_STEPS}, evaluate_every: 9}}\n"
        "servers: {count: 1, byzantine: 0}\n"
        "workers: {count: 1, byzantine: 0}\n"
        "checkpoint: {every: 4}\n"
    )
    return directory


def descendants(process):
    children = [
        int(each) for path in Path(f"/proc/{process}/task").glob("*/children") for each in path.read_text().split()
    ]
    return [process] + [each for child in children for each in descendants(child)]


def kill_at(batch, directory, command):
    """Launches a run, and kills all its processes when the script has come to this batch."""
    os.mkfifo(directory / "halted")
    environment = {**ENVIRONMENT, "HALT_AT": str(batch)}
    with (
        subprocess.Popen(command, cwd=directory, env=environment, stdout=subprocess.DEVNULL) as launcher,
        subprocess.Popen(["cat", "halted"], cwd=directory) as reader,
    ):
        while reader.poll() is None and launcher.poll() is None:
            os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOWAIT)
        reader.kill()
        assert launcher.poll() is None, "the run has ended before the script came to the batch"
        processes = descendants(launcher.pid)
        for number in signal.SIGSTOP, signal.SIGKILL:
            for process in processes:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(process, number)


def compare(directory, alone, tolerance):
    result = json.loads((directory / "result-worker-0.json").read_text())
    difference = np.abs(np.subtract(result["weights"], alone["weights"])).max()
    print(
        f"{directory.name}: weights differ by {difference:.1e}, the loss by {abs(result['loss'] - alone['loss']):.1e}"
    )
    assert difference <= tolerance
    assert abs(result["loss"] - alone["loss"]) <= LOSS


def check(tmp_path, command, steps, starter=(), fields=""):
    script, *arguments = command.split()
    execute(tmp_path, sys.executable, *starter, DIRECTORY / script, *arguments)
    alone = json.loads((tmp_path / "result.json").read_text())
    tolerance = WEIGHTS[16 if "bf16" in command else 32]
    rest = ["run.yaml", "--run-directory", "run", "--code", DIRECTORY / script, "--", *arguments]
    model = f"model: {{python: {DIRECTORY / script}{fields}}}"
    for mode in "simulate", "launch":
        directory = prepared(tmp_path / mode, model, steps)
        output = execute(directory, *BYZSGD, mode, *rest)
        # With the script's description, later launchers need not import its framework.
        model = re.search("^model: .*", (directory / "run/topology.yaml").read_text(), re.M)[0]
        compare(directory, alone, tolerance)
        if script in ("with_trainer.py", "with_lightning.py"):
            # Workers have validated in the middle of epochs, which has not changed the weights.
            last = json.loads((directory / "run/nodes/worker-0/validation.jsonl").read_text().splitlines()[-1])
            assert last["evaluated"] == steps // LOCAL_STEPS
            assert sum(last["sample"]["classes"]) == last["sample"]["examples"]
        # Servers evaluate as the script does.
        loss = float(re.search(r"completed: .*loss ([0-9.e-]+)", output)[1])
        assert loss == pytest.approx(alone["loss"], abs=max(tolerance, 1e-3))

    directory = prepared(tmp_path / "resume", model, steps)
    batch = random.randint(1, steps)
    print(f"killing all processes at batch {batch}")
    kill_at(batch, directory, [*BYZSGD, "launch", *rest])
    execute(directory, *BYZSGD, "resume", "run", "--code", DIRECTORY / script)
    log = (directory / "run/nodes/worker-0/log.txt").read_text()
    found = re.search(r"continues at step (\d+) with the state of step (\d+)", log)
    is_exact = not found or found[1] == found[2]
    compare(directory, alone, tolerance if is_exact else np.inf)


@pytest.mark.parametrize("command", SCRIPTS if os.environ.get("ALL_SCRIPTS") else sorted(ALWAYS))
def test_a_script(tmp_path, command):
    check(tmp_path, command, SCRIPTS[command])


OWN_MODELS = [
    ("with_keras.py", "best", "restore_best_weights"),
    ("with_trainer.py", "best", "load_best_model_at_end"),
    ("with_lightning.py", "average", "WeightAveraging"),
]


@pytest.mark.parametrize("script, keep, option", OWN_MODELS if os.environ.get("ALL_SCRIPTS") else OWN_MODELS[:1])
def test_a_site_may_not_end_with_its_own_model(tmp_path, script, keep, option):
    directory = prepared(tmp_path / "site", f"model: {{python: {DIRECTORY / script}}}", steps=12)
    with pytest.raises(AssertionError, match=rf"{option},\s+each\s+site\s+would\s+end"):
        execute(directory, *BYZSGD, "simulate", "run.yaml", "--code", DIRECTORY / script, "--", "--keep", keep)


def test_a_script_under_torchrun(tmp_path):
    starter = [
        "-m",
        "torch.distributed.run",
        "--rdzv_backend=c10d",
        "--rdzv_endpoint=127.0.0.1:0",
        "--nproc_per_node=2",
    ]
    check(tmp_path, "plain.py --schedule batch", 60, starter, ", processes: 2")
