"""Finds out whether a loss needs a whole batch, as the Cox loss and contrastive losses do."""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import NamedTuple

import numpy as np
import torch

from .examples import Examples, Rows
from .network import Network
from .tensors import is_half, rows_of

# Even a small data set is divided into so many batches.
MIN_BATCHES = 5
MAX_SIZE = 32
# What rounding may change, as a share of the losses.
TOLERANCE = 1e-4
HALF_TOLERANCE = 0.03
# Once most batches have agreed with their halves, only a clear difference counts.
LATE_TOLERANCE = 3e-3


class Search(NamedTuple):
    """When the search for batches that differ from their halves ends. No example is in two batches.

    Attributes:
        differing: So many show that the loss needs a whole batch. Above 1, no single example can show that.
        agreeing: So many show that it does not. More of them also find a rare term beside an ordinary loss.
        max_batches: This includes those that show nothing, such as a batch without an event under a Cox loss.
    """

    differing: int
    agreeing: int
    max_batches: int


# For a private worker, and for a private program whose operator tries it alone.
THOROUGH = Search(differing=3, agreeing=32, max_batches=512)
EXHAUSTIVE = Search(differing=1, agreeing=256, max_batches=4096)


def needs_whole_batch(network: Network, examples: Examples, search: Search) -> bool:
    """Whether the loss of a batch is neither the mean nor the sum of the losses of its halves.

    Single examples then train another model. This uses the module's current parameters, in evaluation mode.
    """
    size = max(4, min(MAX_SIZE, len(examples) // MIN_BATCHES) // 2 * 2)
    count = min(search.max_batches, max(MIN_BATCHES, len(examples) // size))
    network.module.eval()
    tolerance = HALF_TOLERANCE if any(map(is_half, network.module.parameters())) else TOLERANCE
    votes = {True: 0, False: 0, None: 0}
    for rows in np.resize(np.random.default_rng().permutation(len(examples)), (count, size)):
        try:
            with torch.no_grad():
                votes[differs_from_halves(network, examples, rows, tolerance)] += 1
        except Exception:
            # The training reports errors, or skips such examples.
            votes[False] += 1
        if votes[True] == search.differing or votes[False] == search.agreeing:
            break
        if votes[False] > MIN_BATCHES / 2:
            tolerance = max(tolerance, LATE_TOLERANCE)
    return votes[True] == search.differing


def differs_from_halves(network: Network, examples: Examples, rows: Rows, tolerance: float) -> bool | None:
    """None if the batch shows nothing, because its loss is not finite, or the same for all of its parts."""
    batch, used = examples.at(rows, replaces=True)

    def loss_and_weight(positions: list[int]) -> tuple[float, float]:
        # Parts of one batch have the same padding and augmentation.
        _, _, loss, comparison = network.apply(rows_of(batch, len(used), positions))
        # PyTorch's losses do not count ignored targets.
        weights = [comparison.weight(call.result) for call in comparison.calls]
        return float(loss), next(filter(None, weights), 1)

    def loss_of(positions: list[int]) -> float:
        return loss_and_weight(positions)[0]

    half = len(used) // 2
    first = list(range(half))
    second = list(range(half, 2 * half))
    whole = loss_of(first + second)
    if whole == 0 or not math.isfinite(whole):
        return None
    # A mean over no target is NaN.
    parts = [(0 if math.isnan(loss) else loss, weight) for loss, weight in map(loss_and_weight, (first, second))]
    if all(loss == whole for loss, _ in parts):
        return None
    total = sum(loss for loss, _ in parts)
    mean = sum(loss * weight for loss, weight in parts) / sum(weight for _, weight in parts)
    margin = tolerance * max(abs(loss) for loss, _ in parts)
    if any(abs(whole - expected) <= margin for expected in (mean, total / 2, total)):
        return False
    # Nothing follows from a loss that is random.
    return whole == loss_of(first + second) and not is_masked_mean(loss_of, first, second, margin)


def is_masked_mean(loss_of: Callable[[list[int]], float], first: list[int], second: list[int], margin: float) -> bool:
    """Whether a batch's loss is a mean in which some examples do not count, so that its halves weigh differently.

    If the halves have the losses 1 and 4, and the batch has 2, the first half weighs twice as much as the second. A
    batch with the first half twice must then have (4 * 1 + 4) / 5, up to `margin`.
    """
    one, other, whole = map(loss_of, (first, second, first + second))
    if not (one < whole < other or other < whole < one):
        return False
    share = (whole - other) / (one - other)
    expected = (2 * share * one + (1 - share) * other) / (1 + share)
    if not abs(loss_of(first + first + second) - expected) <= margin:
        return False
    # Other weights, such as those of classes, would cancel for a single example. Some programs need two rows.
    return any(loss_of([position, position]) == 0 for position in first + second)
