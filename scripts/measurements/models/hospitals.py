"""Logistic regression on the four hospitals of the UCI Heart Disease data. Each holds out a third of its patients."""

import numpy as np
from torch import nn

import byzsgd

# The smallest first.
HOSPITALS = "switzerland", "va", "hungarian", "cleveland"
# Most patients lack the later measurements.
FEATURES = 10


def split(node, hospital):
    """The hospital's complete rows for training, and those for the test."""
    rows = np.genfromtxt(f"{node.path}/processed.{hospital}.data", delimiter=",")
    rows = np.random.default_rng(node.seed).permutation(rows[np.isfinite(rows[:, :FEATURES]).all(axis=1)])
    return np.split(rows, [2 * len(rows) // 3])


def examples(node, rows):
    """All hospitals scale their measurements alike."""
    pooled = np.concatenate([split(node, hospital)[0] for hospital in HOSPITALS])[:, :FEATURES]
    return (rows[:, :FEATURES] - pooled.mean(axis=0)) / pooled.std(axis=0), (rows[:, -1] > 0).astype(int)


byzsgd.train(
    lambda: nn.Linear(FEATURES, 2),
    nn.CrossEntropyLoss(),
    data=lambda worker: examples(worker, split(worker, HOSPITALS[worker.index])[0]),
    test=lambda server: examples(server, np.concatenate([split(server, hospital)[1] for hospital in HOSPITALS])),
)
