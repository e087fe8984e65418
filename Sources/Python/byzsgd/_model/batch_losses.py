"""Finds out whether a loss needs a whole batch, as the Cox loss and contrastive losses do."""

from __future__ import annotations

import math

import numpy as np
import torch

from .examples import Examples, Rows
from .network import Network
from .tensors import is_half, rows_of

# The majority of so many batches of up to this size decides, so that no single example does.
BATCHES = 5
MAX_SIZE = 64


def needs_whole_batch(network: Network, examples: Examples, random: np.random.Generator, batch: int) -> bool:
    """Whether the loss of a batch is neither the mean nor the sum of the losses of its halves.

    Smaller batches then train another model. This uses the module's current parameters, in evaluation mode, and at
    most `batch` examples at a time.
    """
    size = max(4, min(MAX_SIZE, batch, len(examples) // BATCHES) // 2 * 2)
    batches = np.resize(random.permutation(len(examples)), (BATCHES, size))
    network.module.eval()
    return sum(differs_from_halves(network, examples, rows) for rows in batches) > BATCHES / 2


def differs_from_halves(network: Network, examples: Examples, rows: Rows) -> bool:
    def loss_and_weight(batch: object) -> tuple[float, float]:
        _, _, loss, comparison = network.apply(batch)
        # PyTorch's losses do not count ignored targets.
        weights = [comparison.weight(call.result) for call in comparison.calls]
        return float(loss), next(filter(None, weights), 1)

    try:
        batch, used = examples.at(rows, replaces=True)
        half = len(used) // 2
        if 2 * half != len(used):
            return False
        with torch.no_grad():
            whole, _ = loss_and_weight(batch)
            again, _ = loss_and_weight(batch)
            # Parts of one batch have the same padding and augmentation.
            parts = [loss_and_weight(rows_of(batch, len(used), part)) for part in (slice(half), slice(half, None))]
    except Exception:
        # The training reports errors, or skips such examples.
        return False
    # Nothing follows from a loss that is random or NaN.
    if whole != again:
        return False
    total = sum(loss for loss, _ in parts)
    mean = sum(loss * weight for loss, weight in parts) / sum(weight for _, weight in parts)
    tolerance = 0.03 if any(map(is_half, network.module.parameters())) else 1e-4
    return not any(math.isclose(whole, expected, rel_tol=tolerance) for expected in (mean, total / 2, total))
