"""What `JoinedRun.adjust` and `byzsgd.flower.adjust` return."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

import numpy as np
import torch
from torch.utils.data import Sampler

from .._errors import ProgramError
from .._node.labels import LabelExchange
from .adjustment import IGNORED, MAX_CLASSES, are_probabilities, counts_of, draw_adjusted, with_offsets
from .tensors import describe

if TYPE_CHECKING:
    from numpy.typing import NDArray

# The number of rows that are drawn together. The adjustment can change between two such groups.
GROUP = 16


class AdjustedLabels(Sampler[int]):
    """The sampler of a DataLoader, and a function for the logits of the training loss. Use both or neither.

    Together they let a site train as if its classes had the mean frequencies of all sites. Outside of a run, and with
    IID data, the sampler only shuffles, and the logits stay as they are. If the site's features explain its classes,
    the logits only make up for the sampler.
    """

    shuffle = True

    def __init__(self, exchange: LabelExchange, labels: Any, classes: int) -> None:
        if not isinstance(classes, (int, np.integer)) or not 2 <= classes <= MAX_CLASSES:
            raise ProgramError(
                f"classes= of adjust must be the model's number of classes, from 2 to {MAX_CLASSES}, not {classes!r}"
            )
        self._exchange = exchange
        self._classes = int(classes)
        self._labels = class_numbers(labels, self._classes)
        exchange.counts = counts_of(self._labels, self._classes)
        self._has_checked_logits = False

    def __len__(self) -> int:
        return len(self._labels)

    def check_length(self, dataset: Any) -> None:
        if len(dataset) != len(self):
            raise ProgramError(f"adjust has got {len(self)} labels, but the data set has {len(dataset)} examples")

    def __iter__(self) -> Iterator[int]:
        self._exchange.has_drawn = True
        random = np.random.default_rng(int(torch.randint(1 << 62, ())))
        order = random.permutation(len(self))
        for start in range(0, len(self), GROUP):
            rows = order[start : start + GROUP]
            if weights := self._exchange.weights:
                rows = draw_adjusted(random, len(rows), weights, len(self), self._labels.__getitem__)
            yield from rows.tolist()

    def __call__(self, logits: torch.Tensor) -> torch.Tensor:
        """Returns the logits for the cross-entropy of a training batch. Evaluate without this.

        Args:
            logits: The model's output, of the shape (batch, classes). For two classes, it may have a single logit for
                each example. If it is the result of a softmax, the site's labels are not adjusted.

        Raises:
            ProgramError: The logits have another shape.
        """
        if tuple(logits.shape[1:]) not in [(self._classes,)] + [(), (1,)] * (self._classes == 2):
            raise ProgramError(f"adjust has classes={self._classes}, but the logits are {describe(logits)}")
        if not self._has_checked_logits and are_probabilities(logits):
            self._exchange.counts = None
            self._exchange.obstacle = "softmax"
        self._has_checked_logits = True
        self._exchange.has_logits = True
        self._exchange.logits.add(logits)
        return with_offsets(logits, self._exchange.offsets)


def class_numbers(labels: Any, classes: int) -> NDArray[Any]:
    needed = f"adjust needs one class for each example, as an integer from 0 to {classes - 1}"
    try:
        given = torch.as_tensor(labels if isinstance(labels, torch.Tensor) else np.asarray(labels)).detach().cpu()
    except (TypeError, ValueError):
        raise ProgramError(f"{needed}, but the labels are not numbers") from None
    if not given.dim() or not 0 < len(given) == given.numel() or (given != given.long()).any():
        raise ProgramError(f"{needed}, not {describe(given)}")
    found = given.long().flatten().numpy()
    if len(wrong := found[((found < 0) | (found >= classes)) & (found != IGNORED)]):
        raise ProgramError(f"{needed}, but one label is {wrong[0]}")
    return found
