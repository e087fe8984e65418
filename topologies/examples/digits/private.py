"""The network of the default job in PyTorch, which private.yaml trains with differential privacy.

Nothing in the program is about privacy. The topology asks for it.
"""

from digits import read
from torch import nn

import byzsgd


def model():
    return nn.Sequential(nn.Flatten(), nn.Linear(28 * 28, 100), nn.ReLU(), nn.Linear(100, 10))


if __name__ == "__main__":
    byzsgd.train(
        model,
        nn.functional.cross_entropy,
        data=lambda worker: read(worker.path, "train", worker),
        test=lambda server: read(server.path, "t10k"),
    )
