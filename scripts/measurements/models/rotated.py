"""The network of the default job, at sites whose images are each rotated by another angle."""

import math

import mnist
import torch
from torch import nn

import byzsgd

# The angles of the five workers that never attack, in degrees. The others, and the test set, have a mix of these.
ANGLES = [-40, -20, 0, 20, 40]


def rotated(images, labels, angles):
    radians = torch.tensor(angles)[torch.arange(len(labels)) % len(angles)] * math.pi / 180
    rows = [radians.cos(), -radians.sin(), 0 * radians, radians.sin(), radians.cos(), 0 * radians]
    images = torch.tensor(mnist.normalised(images))
    grid = nn.functional.affine_grid(torch.stack(rows, 1).view(-1, 2, 3), images.shape, align_corners=False)
    return nn.functional.grid_sample(images, grid, padding_mode="border", align_corners=False), labels


def data(worker):
    angles = [ANGLES[worker.index]] if worker.index < len(ANGLES) else ANGLES
    return rotated(*worker.share(mnist.read(worker.path, "train")), angles)


byzsgd.train(
    mnist.network,
    nn.functional.cross_entropy,
    data=data,
    test=lambda server: rotated(*mnist.read(server.path, "t10k"), ANGLES),
)
