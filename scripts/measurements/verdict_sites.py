"""A linear classifier at four sites, each with 500 validation examples. The argument chooses the data.

equal     small handwritten digits, divided at random
rare      invented patients, of whom 5 % are ill at every site
outvoted  as equal, but only the last site has eights and nines
"""

import functools
import gzip
import sys

import numpy as np

import byzsgd

SCENARIO = sys.argv[1]
FEATURES, CLASSES = (4, 2) if SCENARIO == "rare" else (196, 10)
EXAMPLES = 10_000
HELD_OUT = 500


def read(path, header, count):
    with gzip.open(path) as file:
        return np.frombuffer(file.read(header + count), np.uint8, offset=header)


@functools.cache
def examples_by_site(path, seed):
    random = np.random.default_rng(seed)
    sites = random.integers(4, size=EXAMPLES)
    if SCENARIO == "rare":
        targets = (random.random(EXAMPLES) < 0.05).astype(int)
        inputs = random.normal(size=(EXAMPLES, FEATURES)) + 1.5 * targets[:, None]
    else:
        targets = read(f"{path}/train-labels-idx1-ubyte.gz", 8, EXAMPLES)
        images = read(f"{path}/train-images-idx3-ubyte.gz", 16, EXAMPLES * 784).reshape(-1, 28, 28)
        inputs = images[:, ::2, ::2].reshape(-1, FEATURES) / 255
    if SCENARIO == "outvoted":
        sites[targets >= 8] = 3
    return [(inputs[sites == site], targets[sites == site]) for site in range(4)]


def apply(model, inputs, targets):
    """The probabilities of the classes, and the loss of each example."""
    scores = inputs @ model["weight"] + model["bias"]
    scores -= np.logaddexp.reduce(scores, axis=1, keepdims=True)
    return np.exp(scores), -scores[np.arange(len(targets)), targets]


for task in byzsgd.tasks({"weight": np.zeros((FEATURES, CLASSES)), "bias": np.zeros(CLASSES)}):
    if task.server:
        task.answer(None)
        continue
    inputs, targets = examples_by_site(task.worker.path, task.worker.seed)[task.worker.index]
    if task.validates:
        probabilities, losses = apply(task.parameters, inputs[:HELD_OUT], targets[:HELD_OUT])
        task.validated(losses.mean(), predictions=probabilities.argmax(1), targets=targets[:HELD_OUT], losses=losses)
    rows = task.random.integers(HELD_OUT, len(targets), task.batch)
    probabilities, losses = apply(task.parameters, inputs[rows], targets[rows])
    errors = probabilities - np.eye(CLASSES)[targets[rows]]
    task.gradient["weight"] = inputs[rows].T @ errors / len(rows)
    task.gradient["bias"] = errors.mean(0)
    task.answer(losses.mean())
