"""The network of the default job. Each digit has 0.6 of the examples of the previous one, also in the test set."""

import mnist
import numpy as np
from torch import nn

import byzsgd


def thinned(path, part):
    images, labels = mnist.read(path, part)
    is_kept = np.random.default_rng(0).random(len(labels)) < 0.6**labels
    return mnist.normalised(images[is_kept]), labels[is_kept]


byzsgd.train(
    mnist.network,
    nn.functional.cross_entropy,
    data=lambda worker: worker.share(thinned(worker.path, "train")),
    test=lambda server: thinned(server.path, "t10k"),
)
