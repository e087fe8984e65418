"""What all tables need: runs of the program, and the formats of their cells.

A *job* is a list of the program's arguments: a topology, and options that change it.
"""

import csv
import gzip
import hashlib
import json
import os
import re
import shlex
import statistics
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from pathlib import Path

import numpy as np
from pages import ROOT

PROGRAM = Path(os.environ["BYZSGD_EXECUTABLE"])
MODELS = ROOT / "scripts/measurements/models"
DATA_SETS = {
    "cifar": "the binary version of CIFAR-10, or a part of it",
    "heart": "the four files processed.*.data of UCI Heart Disease",
}
data_directories = {}


class Failure(Exception):
    """The reason why a table cannot be measured."""


def data_directory(name):
    directory = data_directories[name]
    if not (directory and directory.is_dir()):
        raise Failure(f"This table needs --{name}, a directory with {DATA_SETS[name]}.")
    return directory.resolve()


def digest(content):
    return hashlib.sha256(content if isinstance(content, bytes) else repr(content).encode()).hexdigest()[:12]


@cache
def work():
    """The directory for the runs of this build."""
    package = sorted((ROOT / "Sources/Python").rglob("*.py"))
    directory = ROOT / "runs/measurements" / digest(b"".join(path.read_bytes() for path in [PROGRAM, *package]))
    directory.mkdir(parents=True, exist_ok=True)
    return directory


# Jobs


def fields(*assignments):
    """The options for `assignments`, in which a mapping stands for a whole section."""
    options = []
    for assignment in assignments:
        field, _, value = assignment.partition("=")
        if "." not in field and value.startswith("{"):
            options.append(f"--set={field}=null")
        options.append(f"--set={assignment}")
    return options


def dirichlet(alpha):
    return fields(f"data.partition=dirichlet:alpha={alpha}")


def attacking(workers, server="none"):
    """The options that give these faults to the last two of seven workers, and to the last of five servers."""
    return [f"--fault=worker-5-6={workers}", *([] if server == "none" else [f"--fault=server-4={server}"])]


MNIST = [ROOT / "topologies/mnist.yaml", *fields("faults=null", "training.evaluate_every=500")]
QUADRATIC = [ROOT / "topologies/quadratic.yaml", *fields("faults=null")]
FEDAVG = fields("training.aggregation=fedavg")
ONE_SERVER = fields("servers={count: 1}")
FOUR_SITES = fields("servers={count: 4, byzantine: 1}", "workers={count: 4, byzantine: 1}")
# Attacks and defences were tuned with other seeds.
SEEDS = 21, 22, 23


def own(model, data=ROOT / "Datasets/mnist", arguments=()):
    """The job for one of the programs in `models`, or for the program at a path."""
    path = model if isinstance(model, Path) else MODELS / f"{model}.py"
    program = json.dumps({"python": str(path), "arguments": list(map(str, arguments))})
    return [*MNIST, *fields(f"model={program}", f"data={{path: {data}}}"), f"--code={path}"]


def read_mnist(part):
    """The images of `train` or `t10k` as rows, in shares of white, and their labels."""
    images, labels = (
        np.frombuffer(gzip.decompress((ROOT / f"Datasets/mnist/{part}-{name}-ubyte.gz").read_bytes())[start:], np.uint8)
        for name, start in (("images-idx3", 16), ("labels-idx1", 8))
    )
    return images.reshape(-1, 784) / np.float32(255), labels


# Runs


def output(*command, **variables):
    """What a command prints. It runs in a temporary directory, with further environment variables."""
    words = list(map(str, command))
    with tempfile.TemporaryDirectory(dir=work()) as scratch:
        result = subprocess.run(words, cwd=scratch, env={**os.environ, **variables}, capture_output=True, text=True)
    if result.returncode:
        raise Failure(f"{shlex.join(words)} ended with status {result.returncode}:\n{result.stderr[-4000:]}")
    return result.stdout


def kept(*command):
    """What a deterministic command prints as JSON. It runs again only if a file beside one that it names changes."""
    named = [Path(path) for path in re.findall(r"/[^\s:=,\"]+\.(?:py|yaml)", " ".join(map(str, command)))]
    files = sorted({each for path in named for each in [path, *path.parent.glob("*.py")] if each.is_file()})
    path = work() / f"{digest((command, [each.read_bytes() for each in files]))}.json"
    if not path.exists():
        text = output(*command)
        with tempfile.NamedTemporaryFile("w", dir=work(), delete=False) as file:
            file.write(text)
        os.replace(file.name, path)
    return json.loads(path.read_text())


def in_parallel(function, items):
    pool = ThreadPoolExecutor(len(os.sched_getaffinity(0)))
    try:
        return list(pool.map(function, items))
    finally:
        pool.shutdown(cancel_futures=True)


def simulate(job, seed=1):
    """The summary of a simulated run."""
    return kept(PROGRAM, "simulate", *job, *fields(f"seed={seed}"), "--json", "--quiet")


def summaries(job, seeds=(1, 2, 3)):
    return in_parallel(lambda seed: simulate(job, seed), seeds)


def accuracy(job, seeds=(1, 2, 3)):
    return statistics.mean(summary["accuracy"] for summary in summaries(job, seeds))


def metric_in(summary, name):
    return {**summary, **summary["metrics"]}[name]


def mean_of(metric, job):
    return statistics.mean(metric_in(summary, metric) for summary in summaries(job, SEEDS))


def worst_of(metric, jobs):
    """The lowest mean of a metric, and the key of its job. All `jobs` get one seed, and the worst gets all."""
    screened = in_parallel(lambda job: metric_in(simulate(job, SEEDS[0]), metric), jobs.values())
    _, name = min(zip(screened, jobs))
    return mean_of(metric, jobs[name]), name


def search(job, *, attacks=(), seeds=3, delays=False):
    """The result of `byzsgd attack`, which tries all attacks by default, and repeats the worst with all seeds."""
    options = [*fields(f"seed={SEEDS[0]}"), f"--seeds={seeds}", f"--directory={work() / digest(job)}"]
    options += ["--json", "--quiet"]
    options += [f"--attacks={','.join(attacks)}"] if attacks else []
    return json.loads(output(PROGRAM, "attack", *job, *options, *([] if delays else ["--no-delays"])))


def ranked(results):
    """The results of the attacks on the whole model, the worst first."""
    return sorted((each for each in results if "attacked_class" not in each), key=lambda each: each.get("value", 0))


def sweep(grid, *options, only=None, **variables):
    """Runs a grid of topologies/grids, with only some values of the axes in `only`.

    Returns its table as rows of cells, and the rows of its results.csv as dictionaries.
    """
    # Grids reuse the runs of each other.
    directory = work() / f"sweep-{digest(options)}"
    restrictions = [f"--only={axis}={values}" for axis, values in (only or {}).items()]
    command = [PROGRAM, "sweep", ROOT / f"topologies/grids/{grid}.yaml", f"--directory={directory}", *restrictions]
    table = output(*command, "--format=csv", "--quiet", *options, **variables)
    with open(directory / "results.csv") as file:
        return list(csv.reader(table.splitlines())), [row for row in csv.DictReader(file) if not row["excluded"]]


def grouped(rows, *axes, metric="accuracy"):
    """For the rows of a sweep: by the labels of some axes, the values of a metric. A diverged run has the value 0."""
    values = {}
    for row in rows:
        if row["outcome"] != "invalid":
            values.setdefault(tuple(row[axis] for axis in axes), []).append(float(row[metric] or 0))
    return values


# Cells


def percent(share, digits=1):
    return f"{100 * share:.{digits}f} %"


def value_of(result):
    """The accuracy in a result of `search`."""
    return percent(result["value"]) if "value" in result else "diverged"


def named(result):
    return f"{value_of(result)} (`{result['attack']}`)"


def with_loss(result):
    return value_of(result) + (f", loss {result['loss']:.2f}" if "loss" in result else "")


def megabytes_per_step(summary):
    return sum(summary["bytes_sent"].values()) / summary["steps"] / 1e6
