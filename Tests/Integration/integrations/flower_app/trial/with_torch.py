"""A network with batch normalisation, which has statistics and a counter."""

import torch
from torch import nn

from trial.data import FEATURES

torch.manual_seed(5)


def network(model=None):
    module = nn.Sequential(nn.Linear(FEATURES, 8), nn.BatchNorm1d(8), nn.Tanh(), nn.Linear(8, 2))
    if model:
        module.load_state_dict({name: torch.tensor(array) for name, array in model.items()})
    return module


def arrays_of(module):
    return {name: tensor.numpy() for name, tensor in module.state_dict().items()}


def initial():
    return arrays_of(network())


def loss_of(module, inputs, targets):
    return nn.functional.cross_entropy(module(torch.tensor(inputs).float()), torch.tensor(targets))


def train(model, inputs, targets, rate):
    module = network(model)
    optimizer = torch.optim.SGD(module.parameters(), rate, momentum=0.9)
    for _ in range(4):
        optimizer.zero_grad()
        loss_of(module, inputs, targets).backward()
        optimizer.step()
    return arrays_of(module)


def metrics(model, inputs, targets):
    return {"val_loss": loss_of(network(model).eval(), inputs, targets).item()}
