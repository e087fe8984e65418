"""Applies the label adjustment that a node has computed. `LabelAdjustment` in Swift explains its numbers."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np
import torch

if TYPE_CHECKING:
    from numpy.typing import NDArray

# The label that PyTorch's losses ignore by default.
IGNORED = -100
# The maximum number of classes in a report that servers accept.
MAX_CLASSES = 20_000


def counts_of(labels: NDArray[Any], classes: int) -> list[int]:
    """The number of `labels` of each class. Other labels, such as one that the loss ignores, are left out."""
    return np.bincount(labels[(labels >= 0) & (labels < classes)], minlength=classes).tolist()


def draw_adjusted(
    random: np.random.Generator,
    count: int,
    weights: Sequence[float],
    examples: int,
    labels_at: Callable[[NDArray[Any]], NDArray[Any]],
) -> NDArray[Any]:
    """Draws `count` rows with replacement, each in proportion to the weight of its class.

    It rejects some of the rows that it draws uniformly, and so needs only their labels.

    Args:
        random: The source of all draws.
        count: The number of rows to return.
        weights: By class. A row with any other label has the weight 1.
        examples: The number of rows to choose from.
        labels_at: Returns the labels of some rows.
    """
    chances = np.append(weights, 1) / max(1, *weights)
    rows = np.empty(0, int)
    while len(rows) < count:
        proposed = random.integers(examples, size=count)
        labels = labels_at(proposed)
        positions = np.where((labels >= 0) & (labels < len(weights)), labels, len(weights))
        rows = np.append(rows, proposed[random.random(count) < chances[positions]])
    return rows[:count]


def are_probabilities(output: torch.Tensor) -> bool:
    """Whether each row of a model's `output` is a softmax, to which no offsets of logits can be added."""
    if output.dim() != 2 or not output.is_floating_point():
        return False
    tolerance = max(1e-4, torch.finfo(output.dtype).eps)
    return bool((output >= 0).all() and ((output.float().sum(1) - 1).abs() <= tolerance).all())


def with_offsets(logits: torch.Tensor, offsets: Sequence[float] | None) -> torch.Tensor:
    """`logits` plus the offset of each class. A single logit is that of class 1 against class 0."""
    if offsets is None:
        return logits
    if logits.dim() == 1 or logits.shape[-1] == 1:
        return logits + (offsets[1] - offsets[0])
    return logits + logits.new_tensor(offsets)
