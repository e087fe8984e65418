"""The labels of a worker of `byzsgd.train`, as far as their adjustment needs them."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import numpy as np
import torch
from torch import nn

from .._model.adjustment import IGNORED, MAX_CLASSES, are_probabilities, counts_of, draw_adjusted, with_offsets
from .._model.examples import Examples
from .._node.labels import LogitSample
from .._node.messages import GradientRequest
from .balance import RowsByClass, own_sampler, read_labels

if TYPE_CHECKING:
    from numpy.typing import NDArray

# Of a Dataset that loads its examples one by one, the number that are counted after the first step, and in the end.
FIRST_SAMPLE = 256
MAX_SAMPLE = 10_000


def is_adjustable(loss: Any) -> bool:
    """Whether `loss` is known to be a plain cross-entropy of logits.

    Another loss may not normalize the logits. One with class weights may already make up for the site's own shares.
    """
    if type(loss) in (nn.CrossEntropyLoss, nn.BCEWithLogitsLoss):
        weights = loss.weight, getattr(loss, "pos_weight", None)
        return all(each is None for each in weights) and not getattr(loss, "label_smoothing", 0)
    return loss is nn.functional.cross_entropy or loss is nn.functional.binary_cross_entropy_with_logits


class SiteLabels:
    """Counts a worker's classes, and draws its batches and changes its logits as the node says.

    Args:
        examples: The worker's examples.
        loss: A loss that `is_adjustable`.
        by_class: The rows of each class, if the run has already needed them.
    """

    def __init__(self, examples: Examples, loss: Any, by_class: RowsByClass | None) -> None:
        self.examples = examples
        self.by_class = by_class
        self.is_binary = not isinstance(loss, nn.CrossEntropyLoss) and loss is not nn.functional.cross_entropy
        self.ignored = getattr(loss, "ignore_index", IGNORED)
        # Zeros take no memory until they are written.
        self.labels = by_class.labels if by_class else np.zeros(len(examples), int)
        self.is_read = np.ones(len(examples), bool) if by_class else np.zeros(len(examples), bool)
        self.is_sampled = not by_class and not examples.has_columns
        # The rows that are to be counted, in their order.
        random = np.random.default_rng(0)
        size = min(len(examples), MAX_SAMPLE)
        self.sample = random.choice(len(examples), size, replace=False) if self.is_sampled else np.arange(len(examples))
        self.counted = 0
        self.counts: dict[str, Any] = {}
        # The model's number of classes; 0 until it has returned logits for one class of each example.
        self.classes = 0
        # Why the labels cannot be adjusted, as `label_obstacle` of an answer.
        self.obstacle = None if own_sampler(examples) is None else "sampler"
        self.offsets: list[float] | None = None
        self.logits = LogitSample()

    def begin(self, request: GradientRequest) -> None:
        self.offsets = request.logit_offsets
        self.logits = LogitSample(request.needs_logits)

    def adjust(self, output: Any) -> Any:
        """The module's `output` as the loss should get it."""
        if isinstance(output, torch.Tensor) and output.dim():
            has_one_logit = output.numel() == len(output)
            if self.is_binary == has_one_logit and output.dim() <= 2 and output.shape[1:].numel() <= MAX_CLASSES:
                if not self.classes and not self.is_binary and are_probabilities(output):
                    self.obstacle = "softmax"
                self.classes = 2 if self.is_binary else output.shape[1]
                if self.obstacle == "softmax" or len(self.offsets or ()) != self.classes:
                    return output
                self.logits.add(output)
                return with_offsets(output, self.offsets)
        self.obstacle = "targets"
        return output

    def draw(self, random: np.random.Generator, count: int, weights: list[float]) -> NDArray[Any]:
        return draw_adjusted(random, count, weights, len(self.examples), self.at)

    def at(self, rows: NDArray[Any]) -> NDArray[Any]:
        """The labels of these rows. Each is read once."""
        unread = np.unique(rows[~self.is_read[rows]])
        self.is_read[unread] = True
        try:
            self.labels[unread] = read_labels(self.examples, unread)
        # The program's collate function may need whole batches. Training meets any real problem itself.
        except Exception:
            self.labels[unread] = IGNORED
            self.obstacle = "targets"
        labels = self.labels[rows]
        return np.where(labels == self.ignored, IGNORED, labels)

    def report(self, request: GradientRequest) -> dict[str, Any]:
        """The fields of the answer to `request`. A counted sample grows by as many examples as the step has used."""
        if not self.obstacle and self.classes and self.counted < len(self.sample):
            more = request.batch * request.local_steps
            self.counted = max(FIRST_SAMPLE, self.counted + more) if self.is_sampled else len(self.sample)
            counts = counts_of(self.at(self.sample[: self.counted]), self.classes)
            # A class that a growing sample lacks may only be rare. Servers take a 0 to mean that the site has none.
            least = int(self.counted < len(self.sample))
            self.counts["class_counts"] = [max(least, count) for count in counts]
            if self.by_class and self.by_class.public:
                self.counts["public_counts"] = counts_of(self.by_class.public.labels, self.classes)
        if self.obstacle:
            return {"label_obstacle": self.obstacle}
        return {**self.counts, "logits": self.logits.rows}
