"""The modes in which the parts of a model train."""

import pytest
import torch
from node import Node
from torch import nn

import byzsgd


class Reporting(nn.Module):
    """Says in which mode it computes for a gradient."""

    def __init__(self, name):
        super().__init__()
        self.name = name

    def forward(self, input):
        if torch.is_grad_enabled():
            print(f"{self.name}={'train' if self.training else 'eval'}")
        return input


def backbone():
    return nn.Sequential(nn.Linear(2, 2), nn.BatchNorm1d(2), Reporting("backbone"))


def frozen():
    return backbone().requires_grad_(False)


def with_head(*parts):
    return nn.Sequential(*parts, Reporting("head"), nn.Linear(2, 1))


# The nodes of a simulation then share this part.
MADE_ONCE = frozen()
MODELS = {
    "frozen, in evaluation mode": (lambda: with_head(frozen().eval()), "eval"),
    "its layers one by one": (lambda: with_head(*frozen().eval()), "eval"),
    "frozen, and all in evaluation mode": (lambda: with_head(frozen()).eval(), "eval"),
    "frozen, in training mode": (lambda: with_head(frozen()), "train"),
    "frozen, and made once": (lambda: with_head(MADE_ONCE), "train"),
    "pretrained": (lambda: with_head(backbone()).eval(), "train"),
    "pretrained, with a new head": (lambda: with_head(backbone().eval()), "train"),
}


@pytest.mark.parametrize("name", MODELS)
def test_only_a_frozen_part_keeps_its_mode(name):
    model, mode = MODELS[name]

    def examples(node):
        return torch.randn(16, 2), torch.randn(16, 1)

    with Node(lambda: byzsgd.train(model, nn.MSELoss(), examples, examples)) as node:
        parameters = node.start()
        for step in range(2):
            node.evaluate(parameters)
            node.gradient(parameters, step)
        assert set(node.printed().split()) == {f"backbone={mode}", "head=train"}
