"""A run does not stretch a script with Opacus, whatever the form of its loop."""

import sys
from pathlib import Path

import opacus
import pytest
import torch
from torch.utils.data import DataLoader, TensorDataset

import byzsgd

sys.path.append(str(Path(__file__).parents[1] / "python"))
from node import Failed, Node  # noqa: E402


def single_steps(run, loader):
    for _ in run.epochs(20):
        run.step()


def shortened_epochs(run, loader):
    for _ in run.epochs(20):
        next(iter(run.loader(loader)))
        run.step()


def without_length(run, loader):
    class Stream:
        def __iter__(self):
            return iter(loader)

    batches = run.loader(Stream())
    for _ in run.epochs(5):
        for _ in batches:
            run.step()


@pytest.mark.parametrize("loop", [single_steps, shortened_epochs, without_length])
def test_a_longer_run_is_refused_before_anything_is_sent(loop):
    def script():
        model = torch.nn.Linear(4, 1)
        run = byzsgd.join(model)
        _, _, loader = opacus.PrivacyEngine().make_private(
            module=model,
            optimizer=torch.optim.SGD(model.parameters(), 0.1),
            data_loader=DataLoader(TensorDataset(torch.ones(400, 4)), 100),
            noise_multiplier=1,
            max_grad_norm=1,
        )
        loop(run, loader)

    with Node(script, steps=40, local_steps=5) as node, pytest.raises(Failed, match="training.steps to at most 4,"):
        node.train(1)
    with Node(script, steps=20, local_steps=5) as node:
        node.finish(node.train(4))
