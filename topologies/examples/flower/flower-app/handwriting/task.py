"""The data, and a network with one hidden layer. A model is a dictionary of arrays."""

import functools
import gzip
import os

import numpy as np

PIXELS = 28 * 28
HIDDEN = 64
CLASSES = 10


@functools.cache
def load_share(directory, part, index, count):
    """Images and labels of one of `count` sites. `part` is "train" or "t10k"."""

    def elements(name, header):
        with gzip.open(os.path.join(directory, f"{part}-{name}-ubyte.gz")) as file:
            return np.frombuffer(file.read(), np.uint8, offset=header)

    images = elements("images-idx3", 16).reshape(-1, PIXELS)[index::count]
    labels = elements("labels-idx1", 8)[index::count]
    return images / np.float32(255), labels.astype(int)


def initial_model():
    random = np.random.default_rng(0)
    model = {
        "hidden.weight": random.normal(size=(PIXELS, HIDDEN)) * np.sqrt(2 / PIXELS),
        "hidden.bias": np.zeros(HIDDEN),
        "output.weight": random.normal(size=(HIDDEN, CLASSES)) * np.sqrt(1 / HIDDEN),
        "output.bias": np.zeros(CLASSES),
    }
    return {name: array.astype(np.float32) for name, array in model.items()}


def forward(model, images):
    """The hidden activations, and the logarithms of the classes' probabilities."""
    hidden = np.maximum(images @ model["hidden.weight"] + model["hidden.bias"], 0)
    scores = hidden @ model["output.weight"] + model["output.bias"]
    scores -= scores.max(axis=1, keepdims=True)
    return hidden, scores - np.log(np.exp(scores).sum(axis=1, keepdims=True))


def train_epoch(model, images, labels, batch_size, rate):
    """Changes the model by stochastic gradient descent, and returns the mean loss."""
    order = np.random.permutation(len(labels))
    total = 0.0
    for batch in np.array_split(order, max(1, len(order) // batch_size)):
        inputs = images[batch]
        right = np.arange(len(batch)), labels[batch]
        hidden, logarithms = forward(model, inputs)
        total -= float(logarithms[right].sum())
        error = np.exp(logarithms)
        error[right] -= 1
        error *= rate / len(batch)
        hidden_error = error @ model["output.weight"].T * (hidden > 0)
        model["output.weight"] -= hidden.T @ error
        model["output.bias"] -= error.sum(axis=0)
        model["hidden.weight"] -= inputs.T @ hidden_error
        model["hidden.bias"] -= hidden_error.sum(axis=0)
    return total / len(labels)


def measure(model, images, labels):
    """The mean loss and the accuracy."""
    _, logarithms = forward(model, images)
    loss = -logarithms[np.arange(len(labels)), labels].mean()
    return float(loss), float((logarithms.argmax(axis=1) == labels).mean())
