"""What `JoinedRun.adjust` returns."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import numpy as np
import torch
from torch.utils.data import Sampler

from .._errors import ProgramError
from .._model.adjustment import counts_of, draw_adjusted, with_offsets
from .._model.tensors import describe
from .loop import Loop

# The number of rows that are drawn together. The adjustment can change between two such groups.
GROUP = 16


class AdjustedLabels(Sampler[int]):
    """The sampler of a DataLoader, and a function for the logits of the training loss. Use both or neither.

    Together they let a site train as if its classes had the mean frequencies of all sites. Outside of a run, and with
    IID data, the sampler only shuffles, and the logits stay as they are.
    """

    shuffle = True

    def __init__(self, loop: Loop | None, labels: Any, classes: int) -> None:
        given = torch.as_tensor(labels if isinstance(labels, torch.Tensor) else np.asarray(labels)).detach().cpu()
        if not given.dim() or not 0 < len(given) == given.numel() or (given != given.long()).any():
            raise ProgramError(f"run.adjust needs one class for each example, as an integer, not {describe(given)}")
        if not isinstance(classes, int) or classes < 2 or given.max() >= classes:
            raise ProgramError(
                f"classes= of run.adjust must be the model's number of classes, which is 2 for a single logit, not "
                f"{classes!r}; the labels go up to {int(given.max())}"
            )
        self._loop = loop
        self._labels = given.long().flatten().numpy()
        self._classes = classes
        if loop:
            loop.class_counts = counts_of(self._labels, classes)

    def __len__(self) -> int:
        return len(self._labels)

    def __iter__(self) -> Iterator[int]:
        random = np.random.default_rng(int(torch.randint(1 << 62, ())))
        order = random.permutation(len(self))
        for start in range(0, len(self), GROUP):
            rows = order[start : start + GROUP]
            if weights := self._loop and self._loop.request.class_weights:
                rows = draw_adjusted(random, len(rows), weights, len(self), self._labels.__getitem__)
            yield from rows.tolist()

    def __call__(self, logits: torch.Tensor) -> torch.Tensor:
        """Returns the logits for the cross-entropy of a training batch. Evaluate without this.

        Args:
            logits: The model's output, of the shape (batch, classes). For two classes, it may have a single logit for
                each example.

        Raises:
            ProgramError: The logits have another shape.
        """
        if tuple(logits.shape[1:]) not in [(self._classes,)] + [(), (1,)] * (self._classes == 2):
            raise ProgramError(f"run.adjust has classes={self._classes}, but the logits are {describe(logits)}")
        return with_offsets(logits, self._loop.request.logit_offsets if self._loop else None)
