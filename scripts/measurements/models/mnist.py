"""MNIST for the models in this directory."""

import gzip
import os

import numpy as np
from torch import nn

import byzsgd


def read(path, part):
    def elements(name, header):
        with gzip.open(os.path.join(path, f"{part}-{name}-ubyte.gz")) as file:
            return np.frombuffer(file.read(), np.uint8, offset=header)

    return elements("images-idx3", 16).reshape(-1, 1, 28, 28), elements("labels-idx1", 8).astype(int)


def normalised(images):
    return (images / np.float32(255) - np.float32(0.1307)) / np.float32(0.3081)


def network():
    """That of the default job."""
    return nn.Sequential(nn.Flatten(), nn.Linear(784, 100), nn.ReLU(), nn.Linear(100, 10))


def train(model, inputs=normalised, **options):
    """Trains `model` on `inputs(images)`."""

    def examples(images, labels):
        return inputs(images), labels

    byzsgd.train(
        model,
        nn.functional.cross_entropy,
        data=lambda worker: examples(*worker.share(read(worker.path, "train"))),
        test=lambda server: examples(*read(server.path, "t10k")),
        **options,
    )
