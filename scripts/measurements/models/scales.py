"""`scales.py embedding` or `scales.py wide`: made-up data for a tensor whose neighbouring gradients differ much."""

import sys

import numpy as np
import torch
from torch import nn

import byzsgd

PRODUCTS = 200_000
FEATURES = 2000
USEFUL_FEATURES = 100


def ratings(seed, site, count):
    """Products in a random order, of which a few are popular, and whether a customer liked each."""
    common = np.random.default_rng(seed)
    approval = common.beta(0.4, 0.4, PRODUCTS)
    popularity = common.permutation(1 / (1 + np.arange(PRODUCTS)))
    random = np.random.default_rng([seed, site + 1])
    products = random.choice(PRODUCTS, count, p=popularity / popularity.sum())
    return products, random.binomial(1, approval[products])


def table(seed, site, count):
    """Standardized features, of which the first few decide the class. The first one is in a far smaller unit."""
    weights = np.random.default_rng(seed).normal(size=USEFUL_FEATURES)
    features = np.random.default_rng([seed, site + 1]).standard_normal((count, FEATURES), np.float32)
    classes = (features[:, :USEFUL_FEATURES] @ weights > 0).astype(int)
    features[:, 0] *= 1000
    return features, classes


def embedding():
    return nn.Embedding.from_pretrained(torch.zeros(PRODUCTS, 2), freeze=False)


def linear():
    layer = nn.Linear(FEATURES, 2)
    nn.init.zeros_(layer.weight)
    return layer


model, examples, count = (embedding, ratings, 40_000) if sys.argv[1] == "embedding" else (linear, table, 4000)
byzsgd.train(
    model,
    nn.CrossEntropyLoss(),
    data=lambda worker: examples(worker.seed, worker.index, count),
    test=lambda server: examples(server.seed, 500, count),
)
