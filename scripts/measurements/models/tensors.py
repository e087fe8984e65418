"""`tensors.py COUNT SIZE`: so many tensors of this size, whose sum learns a constant. Its gradient costs little."""

import sys

import torch
from torch import nn

import byzsgd


class Sum(nn.Module):
    def __init__(self, count, size):
        super().__init__()
        self.terms = nn.ParameterList(torch.zeros(size) for _ in range(count))

    def forward(self, inputs):
        return inputs * torch.cat(tuple(self.parameters())).mean()


if __name__ == "__main__":
    examples = torch.linspace(0, 1, 64), torch.linspace(0, 2, 64)
    byzsgd.train(
        lambda: Sum(*map(int, sys.argv[1:])), nn.functional.mse_loss, data=lambda _: examples, test=lambda _: examples
    )
