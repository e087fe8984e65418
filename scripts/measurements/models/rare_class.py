"""Made-up machine parts, of which 0.3 % are faulty. All sites have the same distribution, and the test set is half
faulty. The loss gives a faulty part the weight of 100 others."""

import numpy as np
import torch
from torch import nn

import byzsgd

FEATURES = 10


def parts(seed, site, count, faulty_share):
    random = np.random.default_rng([seed, site])
    is_faulty = random.binomial(1, faulty_share, count)
    return np.float32(random.normal(0.7 * is_faulty[:, None], size=(count, FEATURES))), is_faulty


def loss(logits, targets):
    return (nn.functional.cross_entropy(logits, targets, reduction="none") * (1 + 99 * targets)).mean()


byzsgd.train(
    lambda: nn.Linear(FEATURES, 2),
    loss,
    data=lambda worker: parts(worker.seed, worker.index, 20_000, 0.003),
    test=lambda server: parts(server.seed, 500, 4000, 0.5),
    optimizer=lambda parameters: torch.optim.SGD(parameters, lr=0.1),
)
