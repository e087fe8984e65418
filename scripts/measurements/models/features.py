"""A linear classifier on the features that `resnet_features.py` has written."""

import torch
from torch import nn

import byzsgd

byzsgd.train(
    lambda: nn.Linear(512, 10),
    nn.CrossEntropyLoss(),
    data=lambda worker: worker.share(torch.load(f"{worker.path}/features.pt")["train"]),
    test=lambda server: torch.load(f"{server.path}/features.pt")["test"],
)
