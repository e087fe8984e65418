"""The network of the default job. At each site, 3 % of the labels are random."""

import mnist
import numpy as np
from torch import nn

import byzsgd


def data(worker):
    images, labels = worker.share(mnist.read(worker.path, "train"))
    random = np.random.default_rng([worker.seed, worker.index])
    is_stray = random.random(len(labels)) < 0.03
    return mnist.normalised(images), np.where(is_stray, random.integers(10, size=len(labels)), labels)


def test(server):
    images, labels = mnist.read(server.path, "t10k")
    return mnist.normalised(images), labels


byzsgd.train(mnist.network, nn.functional.cross_entropy, data, test)
