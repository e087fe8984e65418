"""A convolutional network on MNIST.

digits.yaml trains it. This tries it alone:

    byzsgd try topologies/examples/digits/digits.py --data Datasets/mnist --test-data Datasets/mnist
"""

import gzip
import os

import numpy as np
from torch import nn

import byzsgd


def model():
    return nn.Sequential(
        nn.Conv2d(1, 16, 5, stride=2),
        nn.ReLU(),
        nn.Conv2d(16, 32, 5, stride=2),
        nn.ReLU(),
        nn.Flatten(),
        nn.Linear(32 * 4 * 4, 10),
    )


def read(path, part, worker=None):
    """Images and labels of one part of MNIST, from its own files: all of them, or the share of a worker."""

    def elements(name, header):
        with gzip.open(os.path.join(path, f"{part}-{name}-ubyte.gz")) as file:
            return np.frombuffer(file.read(), np.uint8, offset=header)

    images = elements("images-idx3", 16).reshape(-1, 1, 28, 28)
    labels = elements("labels-idx1", 8).astype(int)
    if worker:
        # Before the scaling, which takes time and four times the memory.
        images, labels = worker.share((images, labels))
    return (images / np.float32(255) - np.float32(0.1307)) / np.float32(0.3081), labels


if __name__ == "__main__":
    byzsgd.train(
        model,
        nn.functional.cross_entropy,
        data=lambda worker: read(worker.path, "train", worker),
        test=lambda server: read(server.path, "t10k"),
    )
