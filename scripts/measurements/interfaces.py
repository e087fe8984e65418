"""The times of commands and Python functions."""

import json
import shutil
import sys
import time
from statistics import median

import numpy as np
from pages import ROOT
from runs import MODELS, PROGRAM, output, work

# For each input: the model, and the numbers of workers and of steps.
INPUTS = {
    "small": ({"python": "tensors.py", "arguments": ["100", "100"]}, 4, 5),
    "10,000 tensors": ({"python": "tensors.py", "arguments": ["10000", "100"]}, 4, 5),
    "10 million parameters": ({"analytic": "quadratic", "dimension": 10_000_000, "noise": 0}, 4, 5),
    "100 workers": ({"analytic": "quadratic", "dimension": 1000}, 100, 20),
    "3,000 steps": ({"analytic": "quadratic", "dimension": 10}, 4, 3000),
}


def seconds(function, *arguments, runs=1, **options):
    times = []
    for _ in range(runs):
        start = time.perf_counter()
        function(*arguments, **options)
        times.append(time.perf_counter() - start)
    return median(times)


def read_all(directory):
    for path in directory.rglob("*"):
        if path.is_file():
            path.read_bytes()


def command_seconds(model, workers, steps):
    directory = work() / "interfaces"
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir()
    program = [shutil.copy(MODELS / "tensors.py", directory)] if "python" in model else []
    topology = directory / "run.yaml"
    nodes = {"servers": {"count": 4}, "workers": {"count": workers}}
    topology.write_text(json.dumps({"model": model, "training": {"steps": steps}, **nodes}))
    if program:
        output(PROGRAM, "describe", topology)
    grid = directory / "grid.yaml"
    grid.write_text(json.dumps({"topology": topology.name, "axes": {"seed": [1]}}))
    run = directory / "run"
    exported = directory / "model.safetensors"
    commands = {
        "check": [topology],
        "launch": [topology, f"--run-directory={run}", "--quiet"],
        "simulate": [topology, f"--run-directory={directory / 'simulated'}", "--quiet"],
        "sweep": [grid, f"--directory={directory / 'sweep'}", "--quiet"],
        "status": [run],
        "report": [run, f"--output={directory / 'report.html'}"],
        "evaluate": [run, *program],
        "export": [run, exported],
        "verify": [exported, run / "topology.yaml"],
        "resume": [run, f"--set=training.steps={steps + 1}", *(f"--code={each}" for each in program), "--quiet"],
    }
    times = {f"`{name}`": seconds(output, PROGRAM, name, *arguments) for name, arguments in commands.items()}
    times["reading the run's files once"] = seconds(read_all, run)
    shutil.rmtree(directory)
    return times


def command_times():
    """the time of each command that reads a model or a run, on small and large inputs"""
    columns = [command_seconds(*each) for each in INPUTS.values()]
    yield "seconds", *INPUTS
    for name in columns[0]:
        yield name, *(f"{column[name]:.2f}" for column in columns)


def preparation_seconds(sites):
    directory = work() / "preparation"
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir()
    topology = directory / "hosts.yaml"
    cluster = directory / "cluster.yaml"
    output(PROGRAM, "init", "--kubernetes", f"--workers={sites}", f"--output={cluster}")
    output(PROGRAM, "keys", cluster, f"--keys={directory / 'cluster-keys'}")
    commands = {
        "init": [*(f"--host=site-{site}" for site in range(sites)), f"--output={topology}"],
        "propose": [topology, directory / "first.proposal"],
        "keys": [topology],
        "check": [topology],
        "manifests": [cluster, "--image=byzsgd"],
    }
    return {f"`{name}`": seconds(output, PROGRAM, name, *arguments) for name, arguments in commands.items()}


def preparation_times():
    """the time of each command that prepares a run on several hosts"""
    few, many = map(preparation_seconds, (4, 200))
    yield "seconds", "4 sites", "200 sites"
    for name in few:
        yield name, f"{few[name]:.2f}", f"{many[name]:.2f}"


def function_times():
    """`byzsgd.aggregate` beside NumPy, and `byzsgd.load` beside the safetensors library"""
    sys.path.extend([str(ROOT / "Sources/Python"), str(MODELS)])
    from safetensors.torch import load_file
    from tensors import Sum

    import byzsgd

    def numpy_median(models):
        return [np.median(layers, axis=0) for layers in zip(*models)]

    def load_with_library(module, path):
        tensors = load_file(path)
        for name, parameter in module.named_parameters():
            parameter.detach().copy_(tensors[name])

    yield "model", "`aggregate`, ms", "NumPy, ms", "`load`, ms", "safetensors, ms"
    directory = work() / "functions"
    for count, size in (10, 100), (10_000, 100), (10, 1_000_000):
        random = np.random.default_rng(1)
        models = [list(random.standard_normal((count, size), np.float32)) for _ in range(7)]
        shutil.rmtree(directory, ignore_errors=True)
        directory.mkdir()
        model = {"python": shutil.copy(MODELS / "tensors.py", directory), "arguments": [f"{count}", f"{size}"]}
        topology = directory / "run.yaml"
        nodes = {"servers": {"count": 1}, "workers": {"count": 1}}
        topology.write_text(json.dumps({"model": model, "training": {"steps": 1}, **nodes}))
        path = directory / "model.safetensors"
        output(PROGRAM, "simulate", topology, f"--run-directory={directory / 'run'}", "--quiet")
        output(PROGRAM, "export", directory / "run", path)
        times = [
            seconds(byzsgd.aggregate, models, rule="median", runs=3),
            seconds(numpy_median, models, runs=3),
            median(seconds(byzsgd.load, Sum(count, size), path) for _ in range(3)),
            median(seconds(load_with_library, Sum(count, size), path) for _ in range(3)),
        ]
        yield f"{count:,} tensors of {size:,}", *(f"{1000 * each:.1f}" for each in times)


TABLES = command_times, preparation_times, function_times
