"""Drawn modules that write their examples into themselves, and use what earlier examples have written."""

import collections
import itertools
import random
import types

import numpy as np
import torch
from torch import nn

from byzsgd._privacy.isolation import MAX_COPIED

MODULES = 4


class Slotted:
    __slots__ = ("running_mean",)


def holding(owner, value):
    owner.running_mean = value
    return owner


def frozen(size):
    return nn.Parameter(torch.zeros(size), requires_grad=False)


def frozen_layer(size):
    """A layer of PyTorch with a frozen weight."""
    return nn.PReLU(size, init=0).requires_grad_(False), "weight"


def of_opacus():
    from opacus.layers import DPGRU

    return holding(DPGRU(1, 1).requires_grad_(False), frozen(4))


def scripted(module):
    """PyTorch 2.16 cannot compile to TorchScript. The plain module then takes its place, so that draws stay equal."""
    return torch.jit.script(module) if hasattr(torch.jit, "script") else module


# Each makes an object, and names its attribute that holds zeros.
HOLDERS = {
    "buffer": lambda: (nn.InstanceNorm1d(4, track_running_stats=True), "running_mean"),
    "frozen statistic": lambda: (holding(nn.Module(), frozen(4)), "running_mean"),
    "frozen parameter": lambda: frozen_layer(4),
    "large frozen parameter": lambda: frozen_layer(MAX_COPIED + 1),
    "layer of Opacus": lambda: (of_opacus(), "running_mean"),
    "TorchScript": lambda: (scripted(nn.PReLU(4, init=0).requires_grad_(False)), "weight"),
    "view": lambda: (holding(nn.Module(), torch.zeros(8)[:4]), "running_mean"),
    "memory of NumPy": lambda: (holding(nn.Module(), torch.from_numpy(np.zeros(MAX_COPIED + 1, "f"))), "running_mean"),
    "object of a library": lambda: (types.SimpleNamespace(mean=torch.zeros(4)), "mean"),
    "slot": lambda: (holding(Slotted(), torch.zeros(4)), "running_mean"),
}
WRITES = "in place", "data", "NumPy", "new data", "assigned", "with its graph"


class Memory(nn.Module):
    """Returns the sum of its earlier inputs."""

    def __init__(self, holder, write, is_in_queue):
        super().__init__()
        owner, self.name = HOLDERS[holder]()
        self.owners = (
            collections.deque([owner]) if is_in_queue or not isinstance(owner, nn.Module) else nn.ModuleList([owner])
        )
        self.write = write

    def forward(self, rows):
        tensor = getattr(self.owners[0], self.name)
        earlier = tensor[:4].clone()
        example = nn.functional.pad(rows.mean(0), (0, len(tensor) - 4))
        if self.write == "in place":
            tensor += example.detach()
        elif self.write == "data":
            tensor.data.add_(example.detach())
        elif self.write == "NumPy":
            tensor.numpy()[:] += example.detach().numpy()
        elif self.write == "new data":
            tensor.data = tensor + example.detach()
        elif self.write == "assigned":
            value = tensor + example.detach()
            is_parameter = isinstance(tensor, nn.Parameter)
            setattr(self.owners[0], self.name, nn.Parameter(value, requires_grad=False) if is_parameter else value)
        else:
            tensor += example
        return earlier


class Drawn(nn.Linear):
    """Together, those with the numbers below `MODULES` have each holder with each way to write."""

    def __init__(self, number):
        super().__init__(4, 2)
        draw = random.Random(0)
        pairs = list(itertools.product(HOLDERS, WRITES))
        draw.shuffle(pairs)
        self.memories = nn.ModuleList(Memory(*pair, draw.random() < 0.25) for pair in pairs[number::MODULES])

    def forward(self, rows):
        if self.training:
            # Ordinary examples write zeros, so that their traces cannot hide that of an extreme one.
            rows = rows - sum(memory(nn.functional.softshrink(rows, 2)) for memory in self.memories)
        return super().forward(rows)
