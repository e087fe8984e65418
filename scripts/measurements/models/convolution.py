"""A convolutional network with batch normalisation."""

import mnist
from torch import nn


def block(inputs, outputs):
    return nn.Conv2d(inputs, outputs, 5, stride=2, bias=False), nn.BatchNorm2d(outputs), nn.ReLU()


mnist.train(lambda: nn.Sequential(*block(1, 8), *block(8, 16), nn.Flatten(), nn.Linear(16 * 4 * 4, 10)))
