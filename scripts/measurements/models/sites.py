"""A script with its own loop. Its arguments are MNIST's directory, and the number of examples of each site."""

import sys

import mnist
import torch
from torch import nn
from torch.utils.data import DataLoader, TensorDataset

import byzsgd


def examples(part, rows):
    images, labels = mnist.read(sys.argv[1], part)
    return torch.tensor(mnist.normalised(images[rows])), torch.tensor(labels[rows])


def test():
    with torch.no_grad():
        output = model(tested[0])
    return nn.functional.cross_entropy(output, tested[1]), (output.argmax(1) == tested[1]).float().mean()


model = nn.Sequential(nn.Flatten(), nn.Linear(784, 64), nn.ReLU(), nn.Linear(64, 10))
tested = examples("t10k", slice(None))
sizes = [int(size) for size in sys.argv[2:]]
run = byzsgd.join(model, test=test)
first = sum(sizes[: run.worker.index])
own = TensorDataset(*examples("train", slice(first, first + sizes[run.worker.index])))
loader = run.loader(DataLoader(own, 32, shuffle=True))
optimizer = torch.optim.Adam(model.parameters(), 1e-3)
for _ in run.epochs(3, optimizer):
    for x, y in loader:
        loss = nn.functional.cross_entropy(model(x), y)
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
        run.step(loss)
