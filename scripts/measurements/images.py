"""The accuracy of convolutional networks."""

import re
from pathlib import Path

from pages import ROOT
from runs import (
    FEDAVG,
    ONE_SERVER,
    SEEDS,
    Failure,
    accuracy,
    attacking,
    data_directory,
    dirichlet,
    fields,
    percent,
    worst_of,
)

EXAMPLE = ROOT / "topologies/examples/images"
FASHION = Path("/usr/share/datasets/fashion-mnist")
WORST_ON_MNIST = "lock-out", "smoothed-fang:disguise=3"


def data_set(name):
    """The options that choose a data set, with its small network."""
    if name == "CIFAR-10":
        return fields(
            f"data.path={data_directory('cifar')}", "model.arguments=[--dataset=cifar10, --network=small-resnet]"
        )
    if not FASHION.is_dir():
        raise Failure("This table needs Debian's package dataset-fashion-mnist.")
    return fields(f"data.path={FASHION}", "model.arguments=[--dataset=fashion-mnist, --network=lenet]")


def job(name):
    return [EXAMPLE / "images.yaml", *data_set(name), *fields("faults=null", "training.evaluate_every=500")]


def attacks():
    """Those that the grid has from the screening."""
    return re.findall(r'faults.worker-5-6: "(.*)"', (ROOT / "topologies/grids/images.yaml").read_text())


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


TABLES = (image_defaults,)
