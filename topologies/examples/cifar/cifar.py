"""A residual network with batch normalisation on CIFAR-10, in its own binary files. cifar.yaml trains it."""

import glob
import gzip
import os

import numpy as np
import torch
from torch import nn

import byzsgd


class Block(nn.Module):
    """Two convolutions beside a shortcut; the image gets half as wide and high, and twice as deep."""

    def __init__(self, depth):
        super().__init__()
        self.change = nn.Sequential(
            nn.Conv2d(depth, 2 * depth, 3, stride=2, padding=1, bias=False),
            nn.BatchNorm2d(2 * depth),
            nn.ReLU(),
            nn.Conv2d(2 * depth, 2 * depth, 3, padding=1, bias=False),
            nn.BatchNorm2d(2 * depth),
        )
        self.shortcut = nn.Conv2d(depth, 2 * depth, 1, stride=2, bias=False)

    def forward(self, images):
        return torch.relu(self.change(images) + self.shortcut(images))


def model():
    return nn.Sequential(
        nn.Conv2d(3, 8, 3, padding=1, bias=False),
        nn.BatchNorm2d(8),
        nn.ReLU(),
        Block(8),
        Block(16),
        Block(32),
        nn.AdaptiveAvgPool2d(1),
        nn.Flatten(),
        nn.Linear(64, 10),
    )


def read(path, names):
    """Images and labels of all files with such names, gzipped or not."""
    files = sorted(glob.glob(os.path.join(path, names)))
    if not files:
        raise FileNotFoundError(f"{path} has no {names}: the binary version of CIFAR-10 has such files")
    parts = []
    for name in files:
        with (gzip.open if name.endswith(".gz") else open)(name, "rb") as file:
            parts.append(np.frombuffer(file.read(), np.uint8).reshape(-1, 1 + 3 * 32 * 32))
    rows = np.concatenate(parts)
    return torch.tensor(rows[:, 1:].reshape(-1, 3, 32, 32) / np.float32(64) - 2), torch.tensor(rows[:, 0]).long()


if __name__ == "__main__":
    byzsgd.train(
        model,
        nn.functional.cross_entropy,
        data=lambda worker: worker.share(read(worker.path, "data_batch_*")),
        test=lambda server: read(server.path, "test_batch*"),
    )
