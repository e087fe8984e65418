"""The tables of Documentation/measurements/images.md."""

import json
import re
import sys
import tempfile
import time
from pathlib import Path
from statistics import mean, median, stdev

from pages import ROOT
from performance import usage
from runs import (
    FEDAVG,
    ONE_SERVER,
    PROGRAM,
    SEEDS,
    Failure,
    accuracy,
    attacking,
    data_directory,
    dirichlet,
    fields,
    percent,
    ranked,
    search,
    sweep,
    value_of,
    work,
    worst_of,
)

EXAMPLE = ROOT / "topologies/examples/images"
FASHION = Path("/usr/share/datasets/fashion-mnist")
MIXING = "{rule: trimmed-mean, before: [nnm]}"
RULES = "mda", "trimmed mean after nnm", "guarded-mda"
WORST_ON_MNIST = "lock-out", "smoothed-fang:disguise=3"
RULE_COLUMNS = "`mda`", "`trimmed-mean` after `nnm`", "`guarded-mda`, the default"


def data_set(name):
    """The options that choose a data set, with its small network."""
    if name == "CIFAR-10":
        return fields(
            f"data.path={data_directory('cifar')}", "model.arguments=[--dataset=cifar10, --network=small-resnet]"
        )
    if not FASHION.is_dir():
        raise Failure("This table needs Debian's package dataset-fashion-mnist.")
    return fields(f"data.path={FASHION}", "model.arguments=[--dataset=fashion-mnist, --network=lenet]")


def swept(grid, name, **only):
    """The table of a grid, for a data set."""
    return sweep(grid, *data_set(name), f"--code={EXAMPLE}/images.py", only=only)[0]


def job(name):
    return [EXAMPLE / "images.yaml", *data_set(name), *fields("faults=null", "training.evaluate_every=500")]


def attacks():
    """Those that the grid has from the screening."""
    return re.findall(r'faults.worker-5-6: "(.*)"', (ROOT / "topologies/grids/images.yaml").read_text())


def in_percent(cell):
    """A cell of a sweep's table, such as `0.431 (lock-out, 0.5)`."""
    return re.sub(r"^0\.\d+", lambda share: percent(float(share[0])), cell)


def image_screening():
    """all attacks of workers on three rules, with CIFAR-10"""
    one_server = job("CIFAR-10") + fields("servers={count: 1}", "training.steps=200")
    yield "attack", *RULE_COLUMNS
    results = [
        search(one_server + fields(f"training.aggregation={rule}"), seeds=1)["rules"][0]
        for rule in ("mda", MIXING, "guarded-mda")
    ]
    yield "none", *(value_of(result["without_attack"]) for result in results)
    by_attack = [{each["attack"]: each for each in result["attacks"]} for result in results]
    for attack in (each["attack"] for each in ranked(results[-1]["attacks"])):
        yield f"`{attack}`", *(value_of(each[attack]) if attack in each else "" for each in by_attack)


def image_defaults():
    """the default settings beside FedAvg, with convolutional networks"""
    yield "data", "FedAvg", "ByzSGD", "under attack", "worst attack"
    cases = {
        "Fashion-MNIST, label skew": job("Fashion-MNIST") + dirichlet(0.3),
        "CIFAR-10, IID": job("CIFAR-10"),
        "CIFAR-10, label skew": job("CIFAR-10") + dirichlet(0.3),
    }
    for name, case in cases.items():
        fast = case + ONE_SERVER + fields("training.learning_rate.initial=1.5")
        attacked = {attack: case + ONE_SERVER + attacking(attack) for attack in [*attacks(), *WORST_ON_MNIST]}
        value, attack = worst_of("accuracy", attacked)
        yield name, *map(percent, [accuracy(fast + FEDAVG, SEEDS), accuracy(fast, SEEDS), value]), f"`{attack}`"


def defences(name):
    yield "data", "attack", "FedAvg", *RULE_COLUMNS
    for data in "IID", "Dirichlet 0.3":
        table = swept("images", name, data=data, attack="none")
        yield data, "none", *(in_percent(cell).replace("none, ", "") for cell in table[1][1:])
        table = swept("images", name, data=data, rule=",".join(RULES), attack=",".join(attacks()))
        yield data, "the worst", "", *map(in_percent, table[1][1:])


def cifar10():
    """three rules under their worst attacks, with a residual network on CIFAR-10"""
    return defences("CIFAR-10")


def fashion_mnist():
    """the same with a convolutional network on Fashion-MNIST"""
    return defences("Fashion-MNIST")


def image_remedies():
    """settings that may win back what attackers cost on CIFAR-10"""
    yield "settings", "without attack", "worst attack"
    honest = swept("images-remedies", "CIFAR-10", attack="none")
    attacked = swept("images-remedies", "CIFAR-10", attack=",".join(attacks()))
    for name, without, worst in zip(honest[0], honest[1], attacked[1]):
        yield name, in_percent(without).replace("none, ", ""), in_percent(worst)


def in_byzfl():
    """one of these runs in ByzFL, too"""
    attacked = job("Fashion-MNIST") + fields("servers={count: 1}", f"training.aggregation={MIXING}")
    attacked += attacking("fall-of-empires:search=1")

    def ours(seed, directory):
        return PROGRAM, "simulate", *attacked, *fields(f"seed={seed}"), f"--run-directory={directory}"

    def theirs(seed, directory):
        return sys.executable, ROOT / "scripts/measurements/byzfl_run.py", FASHION, str(seed), directory

    def run(command, seed):
        with tempfile.TemporaryDirectory(dir=work()) as directory:
            start = time.monotonic()
            cpu_seconds, memory = usage(*command(seed, directory))
            summary = json.loads(Path(directory, "summary.json").read_text())
            return summary["accuracy"], time.monotonic() - start, cpu_seconds, memory

    yield "system", "accuracy", "elapsed time", "CPU time", "peak memory"
    by_seed = [[run(command, seed) for command in (ours, theirs)] for seed in (1, 2, 3)]
    for name, results in zip(("`byzsgd simulate`", "ByzFL 0.0.11"), zip(*by_seed)):
        accuracies, seconds, cpu_seconds, memory = zip(*results)
        accuracy = f"{100 * mean(accuracies):.1f} ± {100 * stdev(accuracies):.1f} %"
        yield (
            name,
            accuracy,
            f"{median(seconds):.0f} s",
            f"{median(cpu_seconds):.0f} s",
            f"{median(memory) / 1e9:.1f} GB",
        )


TABLES = image_defaults, image_screening, cifar10, fashion_mnist, image_remedies, in_byzfl
