"""Made-up patients of one kind, at sites with the numbers of examples that the arguments name."""

import sys

import torch
from torch import nn

import byzsgd

MEASUREMENTS = 60


def patients(seed, site, count):
    effects = torch.randn(MEASUREMENTS, generator=torch.Generator().manual_seed(seed)) / 2
    random = torch.Generator().manual_seed(1000 * seed + site + 1)
    inputs = torch.randn(count, MEASUREMENTS, generator=random)
    return inputs, (torch.rand(count, generator=random) < (inputs @ effects).sigmoid()).long()


byzsgd.train(
    lambda: nn.Sequential(nn.Linear(MEASUREMENTS, 32), nn.ReLU(), nn.Linear(32, 2)),
    nn.CrossEntropyLoss(),
    data=lambda worker: patients(worker.seed, worker.index, int(sys.argv[1 + worker.index])),
    test=lambda server: patients(server.seed, 500, 4000),
)
