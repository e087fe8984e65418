"""The network of the default job, trained by Adam."""

import mnist
import torch
from torch import nn

mnist.train(
    lambda: nn.Sequential(nn.Flatten(), nn.Linear(784, 100), nn.ReLU(), nn.Linear(100, 10)),
    optimizer=lambda parameters: torch.optim.Adam(parameters, lr=1e-3),
)
