"""Logistic regression on MNIST in NumPy, for sites that pretend to be slow. Documentation/slow-sites.md uses it.

A full batch takes 100 ms. With SLOWDOWN=10 in the environment, it takes the last worker ten times as long.
"""

import functools
import gzip
import os
import time

import numpy as np

import byzsgd

SLOWDOWN = float(os.environ.get("SLOWDOWN", 1))
# Each site keeps this many of its examples for validation.
HELD_OUT = 500


@functools.cache
def read(path, part):
    with (
        gzip.open(f"{path}/{part}-images-idx3-ubyte.gz") as images,
        gzip.open(f"{path}/{part}-labels-idx1-ubyte.gz") as labels,
    ):
        return np.frombuffer(images.read()[16:], np.uint8).reshape(-1, 784), np.frombuffer(labels.read()[8:], np.uint8)


def log_probabilities(model, images):
    scores = images / np.float32(255) @ model["weight"] + model["bias"]
    return scores - np.logaddexp.reduce(scores, axis=1, keepdims=True)


def measure(model, images, labels):
    logs = log_probabilities(model, images)
    return {"loss": -logs[np.arange(len(labels)), labels].mean(), "accuracy": np.mean(logs.argmax(1) == labels)}


shares = {}
initial = {"weight": np.zeros((784, 10)), "bias": np.zeros(10)}
for task in byzsgd.tasks(initial, loss="cross_entropy", reduces_work=True, poisons=["label-flip"]):
    model = task.parameters
    worker = task.worker
    if task.server:
        images, labels = read(task.server.path, "t10k")
        task.answer(**measure(model, images, labels))
        continue
    images, labels = read(worker.path, "train")
    if worker.index not in shares:
        # With eight shares from the start, each worker keeps its rows when the eighth one joins.
        own = worker.share(np.arange(len(labels)), labels, among=max(8, worker.count))
        shares[worker.index] = np.split(own, [HELD_OUT])
    held_out, rows = shares[worker.index]
    if task.validates:
        task.validated(**measure(model, images[held_out], labels[held_out]))
    batch = task.random.choice(rows, task.batch)
    targets = np.eye(10)[9 - labels[batch] if task.poison else labels[batch]]
    logs = log_probabilities(model, images[batch])
    errors = (np.exp(logs) - targets) / task.batch
    task.gradient["weight"][...] = images[batch].T @ errors / 255
    task.gradient["bias"][...] = errors.sum(0)
    # The simulator has its own clock, and does not set this variable.
    if "BYZSGD_NODE" in os.environ:
        time.sleep(0.1 * task.batch / task.full_batch * (SLOWDOWN if worker.index == worker.count - 1 else 1))
    task.answer(loss=-(logs * targets).sum() / task.batch)
