"""Made-up ratings of 3000 products, most of them rare. The model is a sparse embedding with a row for each product."""

import numpy as np
import torch
from torch import nn

import byzsgd

PRODUCTS = 3000


def ratings(seed, site, count):
    """Products, and whether a customer liked each. All sites have the same distribution."""
    approval = np.random.default_rng(seed).beta(0.4, 0.4, PRODUCTS)
    popularity = 1 / (25 + np.arange(PRODUCTS))
    random = np.random.default_rng([seed, site + 1])
    products = random.choice(PRODUCTS, count, p=popularity / popularity.sum())
    return products, random.binomial(1, approval[products])


byzsgd.train(
    lambda: nn.Embedding.from_pretrained(torch.zeros(PRODUCTS, 2), freeze=False, sparse=True),
    nn.CrossEntropyLoss(),
    data=lambda worker: ratings(worker.seed, worker.index, 10_000),
    test=lambda server: ratings(server.seed, 500, 4000),
    optimizer=lambda parameters: torch.optim.SparseAdam(parameters, lr=0.2),
)
