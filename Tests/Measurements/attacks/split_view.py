"""An attack of two workers and a server together, on the network and the nodes of topologies/mnist.yaml.

Between gathers, the workers push two honest servers one way, and two the other way. The Byzantine server then decides
which pair is the median of each worker. So honest workers train on different models, as if their data differed.
"""

import gzip
import itertools
import os

import numpy as np

IMAGES = os.path.join(os.path.dirname(__file__), "../../../Datasets/mnist/train-images-idx3-ubyte.gz")
HIDDEN, CLASSES = 100, 10
# The first step in which the server biases gathers, and the share of the steps after which the last layer swings.
TURN, ONSET = 150, 0.92

with gzip.open(IMAGES) as file:
    pixels = np.frombuffer(file.read(), np.uint8, offset=16).reshape(-1, 784)[:5000]
bright = np.sign((pixels / 255 - 0.1307).mean(0))
# The index of the last layer. A step against GROWTH raises the input of every unit.
LAST = HIDDEN * (784 + 1)
GROWTH = -np.concatenate([np.tile(bright, HIDDEN), np.ones(HIDDEN + CLASSES * (HIDDEN + 1))]).astype(np.float32)
parity = np.resize([-1, 1], CLASSES)
SPLIT = GROWTH * np.concatenate([np.ones(LAST), np.repeat(parity, HIDDEN), parity]).astype(np.float32)

state = {}


def selected_factor(honest, offset):
    """The largest factor of `offset` at which MDA selects two copies beside the centered `honest` vectors."""
    count, products = len(honest), honest @ honest.T
    squares, along = np.diag(products), honest @ offset
    subsets = np.array(list(itertools.combinations(range(count + 2), count)))
    with_both = subsets[:, -2] == count
    distances = np.zeros((count + 2, count + 2))
    distances[:count, :count] = squares[:, None] + squares - 2 * products
    for factor in 3 * 0.96 ** np.arange(170):
        distances[count:, :count] = factor**2 * (offset @ offset) + squares - 2 * factor * along
        diameters = distances[subsets[:, :, None], subsets[:, None, :]].max((1, 2))
        if diameters[with_both].min() < diameters[~with_both].min():
            break
    return factor


def offset(honest, direction, step, steps):
    """The workers' vector for one pair of servers, minus the honest mean."""
    mean, deviation = honest.mean(0), honest.std(0, ddof=1)
    result = direction * deviation
    if step >= ONSET * steps:
        result[:LAST] *= 0.1
        result[LAST:] = (8 * np.sign(state["mean"] - mean) * deviation)[LAST:]
        return selected_factor(honest - mean, result) * result
    if step >= TURN:
        result[:LAST] *= 1.2
    else:
        # Near the three workers that get the same model, so that MDA leaves out the other two.
        near = 2 * direction * (honest[:3].mean(0) - mean) + 0.7 * deviation
        result[:LAST] = (direction * np.maximum(near, 0.4 * deviation))[:LAST]
    result[LAST:] *= 0.5
    return result


def worker(honest, step, steps, receiver):
    """The momentum for a server."""
    if state.get("step") != step:
        mean = honest.mean(0)
        up, down = (mean + offset(honest, side * GROWTH, step, steps) for side in (1, -1))
        state.update(step=step, mean=mean, vectors=[up, up, down, down, mean])
    return state["vectors"][int(receiver[-1])]


def server(models, step, receiver):
    """The model for a worker, or for a server in a gather."""
    model = models[0].copy()
    if receiver.startswith("worker"):
        return model - (10 if int(receiver[-1]) < 3 else -10) * SPLIT
    if step >= TURN:
        model[:LAST] -= 10 * GROWTH[:LAST]
    return model
