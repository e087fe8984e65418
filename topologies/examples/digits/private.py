"""The network of the default job in PyTorch, which private.yaml trains with differential privacy.

Nothing in the program is about privacy. The topology asks for it.
"""

import gzip
import os

import numpy as np
from torch import nn

import byzsgd


def model():
    return nn.Sequential(nn.Flatten(), nn.Linear(28 * 28, 100), nn.ReLU(), nn.Linear(100, 10))


# As in digits.py, which cannot be imported: hosts and sweeps get a file that lies beside its topology alone.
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
