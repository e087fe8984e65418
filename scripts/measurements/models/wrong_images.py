"""Images at half their width and height. The arguments are a mistake, and the worker that makes it."""

import sys
from functools import cache

import mnist
import numpy as np
from torch import nn

import byzsgd


def two_labels_swapped(images, labels, random):
    first = random.choice(labels)
    second = (first + random.integers(1, 10)) % 10
    return images, np.select([labels == first, labels == second], [second, first], labels)


def scrambled(share):
    def scramble(images, labels, random):
        return images, np.where(random.random(len(labels)) < share, random.integers(10, size=len(labels)), labels)

    return scramble


MISTAKES = {
    "none": lambda images, labels, _: (images, labels),
    "3 % of the labels random": scrambled(0.03),
    "two labels swapped": two_labels_swapped,
    "labels shifted": lambda images, labels, _: (images, (labels + 1) % 10),
    "half of the labels random": scrambled(0.5),
    "transposed": lambda images, labels, _: (images.transpose(0, 1, 3, 2), labels),
    "pixels not scaled": lambda images, labels, _: (255 * (images - images.min()) / np.ptp(images), labels),
    "inverted": lambda images, labels, _: (images.max() + images.min() - images, labels),
}
mistake = MISTAKES[sys.argv[1]]
culprit = int(sys.argv[2])


@cache
def read(path):
    images, labels = mnist.read(path, "train")
    small = sum(images[:, :, row::2, column::2].astype(np.float32) for row in (0, 1) for column in (0, 1))
    return (small - small.mean()) / small.std(), labels


def data(worker):
    images, labels = worker.share(read(worker.path))
    return mistake(images, labels, np.random.default_rng(worker.seed)) if worker.index == culprit else (images, labels)


byzsgd.train(
    lambda: nn.Sequential(nn.Flatten(), nn.Linear(196, 64), nn.ReLU(), nn.Linear(64, 10)),
    nn.CrossEntropyLoss(),
    data=data,
)
