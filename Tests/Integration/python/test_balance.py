"""Batches of workers that draw their classes equally often."""

import numpy as np
import pytest
import torch
from node import Failed, Node
from torch import nn
from torch.utils.data import DataLoader, Subset, TensorDataset, WeightedRandomSampler, default_collate

import byzsgd

# The input of an example says which one it is. Only the third has the class 1.
INPUTS = torch.eye(5)
LABELS = torch.tensor([0, 0, 1, 0, 0])
DATASET = TensorDataset(INPUTS, LABELS)


class Model(nn.Linear):
    def forward(self, input, labels=None):
        return super().forward(input)


def frequencies(data):
    """How often each example is drawn, which is the gradient of the mean output."""

    def program():
        byzsgd.train(lambda: Model(5, 1, bias=False), lambda output, target: output.mean(), lambda worker: data)

    with Node(program, batch=50) as node:
        node.gradient_facts["balances_classes"] = True
        return np.mean([node.gradient(np.zeros(5), step)[0] for step in range(40)], axis=0)


@pytest.mark.parametrize(
    "data",
    [
        (INPUTS, 7 * LABELS),
        (INPUTS, LABELS.float()[:, None]),
        {"input": INPUTS, "labels": LABELS},
        list(zip(INPUTS, LABELS.tolist())),
        DataLoader(Subset(DATASET, [4, 3, 2, 1, 0] * 10), batch_size=50, shuffle=True),
        DataLoader(Subset(DATASET, [2, 0, 1, 3, 4] * 10), 50, collate_fn=lambda batch: default_collate(batch[::-1])),
    ],
)
def test_classes_are_drawn_equally_often(data):
    np.testing.assert_allclose(frequencies(data), [0.125, 0.125, 0.5, 0.125, 0.125], atol=0.06)


@pytest.mark.parametrize(
    ("data", "message"),
    [
        ((INPUTS, LABELS / 2), "floating-point number 0.5"),
        ((INPUTS, INPUTS.long()), r"a tensor of shape \[5, 5\]"),
        ((INPUTS, torch.arange(5)), "5 values, and the model has a single output"),
        ({"input": INPUTS}, "no key 'labels'"),
        (DataLoader(DATASET, sampler=WeightedRandomSampler([1] * 5, 5)), "replace the WeightedRandomSampler"),
    ],
)
def test_anything_else_is_rejected(data, message):
    with pytest.raises(Failed, match=f"training.balance .*{message}"):
        frequencies(data)
