"""The examples of a validation, from which the node computes recalls and sampling errors."""

from __future__ import annotations

import math
from collections import Counter
from typing import Any

import numpy as np

from .._errors import warn
from .metrics import MAX_METRICS, measurement

# The recalls of more classes are no metrics. They are only counted, and only if an example has a single target.
MAX_CLASSES = 32
MAX_COUNTED_CLASSES = 100_000
# A model with more outputs for yes or no, such as one for each pixel, has only a loss.
MAX_LABELS = 64


class Sample:
    """Counts over validation data. Each array has a row for each example.

    The tokens of a text are not independent, nor are the pixels of an image. So errors follow from the number of rows.

    Attributes:
        examples: The number of rows, which the caller counts.
        skipped: The number of further rows, which could not be used.
    """

    def __init__(self) -> None:
        self.examples = 0
        self.skipped = 0
        self._right = 0
        self._counted = 0
        self._classes = 0
        # By class: the right predictions, the targets, and the rows with such a target.
        self._by_class = np.zeros((MAX_CLASSES, 3), np.int64)
        # The targets and the right predictions by class, for any number of classes.
        self._frequencies: Counter[float] = Counter()
        self._recognised: Counter[float] = Counter()
        self._labels = 0
        # By label, for the examples without it and those with it: their numbers, and the right predictions.
        self._label_examples = np.zeros((MAX_LABELS, 2), np.int64)
        self._label_right = np.zeros((MAX_LABELS, 2), np.int64)
        # For each batch, the sums of the losses in each row, and those of their weights.
        self._losses: list[Any] = []

    def add_classes(self, predictions: Any, targets: Any, classes: int) -> None:
        """Counts a batch of a model with so many classes. Negative targets are padding."""
        targets = targets.reshape(len(targets), -1)
        right = (predictions.reshape(targets.shape) == targets) & (targets >= 0)
        self._right += int(right.sum())
        self._counted += int((targets >= 0).sum())
        self._classes = max(self._classes, classes)
        for counter, counted in (self._frequencies, targets >= 0), (self._recognised, right):
            labels, counts = np.unique(targets[counted], return_counts=True)
            counter.update(dict(zip(labels.tolist(), counts.tolist())))
        for label in range(classes if classes <= MAX_CLASSES else 0):
            own = targets == label
            self._by_class[label] += (own & right).sum(), own.sum(), own.any(1).sum()

    def add_labels(self, predictions: Any, targets: Any) -> None:
        """Counts a batch of shape (examples, labels), with 1 for yes and 0 for no. Negative targets are unknown."""
        labels = targets.shape[1]
        self._labels = max(self._labels, labels)
        for answer in (0, 1) if labels <= MAX_LABELS else ():
            self._label_examples[:labels, answer] += (targets == answer).sum(0)
            self._label_right[:labels, answer] += ((targets == answer) & (predictions == answer)).sum(0)

    def add_losses(self, losses: Any, weights: Any) -> None:
        """Counts a batch whose mean loss is the sum of `losses`, divided by that of `weights`."""
        self._losses.append([each.reshape(len(each), -1).sum(1, dtype=float) for each in (losses, weights)])

    @property
    def accuracy(self) -> float | None:
        return self._right / self._counted if self._counted else None

    def loss(self) -> tuple[float, float] | None:
        """The mean loss and its standard error, as that of a ratio; None if they are unknown."""
        losses, weights = np.concatenate(self._losses or [np.zeros((2, 0))], axis=1)
        if len(losses) < 2 or not weights.sum() > 0 or not (abs(losses) < 1e100).all():
            return None
        mean = losses.sum() / weights.sum()
        error = np.std(losses - mean * weights, ddof=1) * math.sqrt(len(losses)) / weights.sum()
        return float(mean), float(error)

    def explains_loss(self, reported: float | None) -> bool:
        """Whether a program's loss is the mean of these. It may be a mean of batches, the last of which is smaller."""
        own = self.loss()
        return own is not None and reported is not None and math.isclose(own[0], reported, rel_tol=0.1)

    def added_to(self, measured: dict[str, Any]) -> dict[str, Any]:
        """A result of `measurement` with these counts, and with the accuracy and the recalls that it lacks."""
        if not self.examples:
            return measured
        sample: dict[str, Any] = {"examples": self.examples}
        if self.skipped:
            sample["skipped"] = self.skipped
        if overflows := sum(int((~np.isfinite(losses)).sum()) for losses, _ in self._losses):
            sample["overflows"] = min(overflows, self.examples)
        if (own := self.loss()) and self.explains_loss(measured["loss"]):
            sample["error"] = own[1]
            if any((losses < 0).any() for losses, _ in self._losses):
                sample["signed"] = True
        counts = self._by_class[: self._classes].tolist() if self._classes <= MAX_CLASSES else []
        recalls = {f"recall_of_class_{label}": right / total for label, (right, total, _) in enumerate(counts) if total}
        metrics = {**recalls, **measured["metrics"]}
        if len(metrics) > MAX_METRICS:
            warn(f"omitting the recalls of a validation, which would have more than {MAX_METRICS} metrics with them")
            metrics = measured["metrics"]
        elif recalls:
            # A loss may get the tokens of all texts as rows.
            sample["classes"] = [min(rows, self.examples) for _, _, rows in counts]
        if "classes" not in sample and 0 < self._counted <= self.examples and self._classes <= MAX_COUNTED_CLASSES:
            sample["classes"] = [self._frequencies[label] for label in range(self._classes)]
            sample["recognised"] = [self._recognised[label] for label in range(self._classes)]
        # With more rows than examples, the loss has got parts of examples, which are not independent.
        if 0 < self._labels <= MAX_LABELS and self._label_examples.max() <= self.examples:
            sample["labels"] = [
                {"examples": self._label_examples[label].tolist(), "right": self._label_right[label].tolist()}
                for label in range(self._labels)
            ]
        accuracy = self.accuracy if measured["accuracy"] is None else measured["accuracy"]
        return {**measured, "accuracy": accuracy, "metrics": metrics, "sample": sample}


def validation(predictions: Any = None, targets: Any = None, losses: Any = None, **values: Any) -> dict[str, Any]:
    """As `measurement`, with the classes and the losses of single examples if a program reports them."""
    measured = measurement(**values)
    sample = Sample()
    try:
        if predictions is not None or targets is not None:
            are_answers = str(getattr(predictions, "dtype", "")).endswith("bool")
            predictions = _labels(predictions, "predictions")
            targets = _labels(targets, "targets")
            if predictions.size != targets.size:
                raise ValueError(f"there are {predictions.size} predictions for {targets.size} targets")
            if are_answers and targets.ndim == 2 and 1 < targets.shape[1] <= MAX_LABELS:
                sample.add_labels(predictions.reshape(targets.shape), targets)
            else:
                sample.add_classes(predictions, targets, int(max(predictions.max(), targets.max())) + 1)
            sample.examples = len(targets)
        if losses is not None:
            losses = as_array(losses)
            sample.add_losses(losses, np.ones_like(losses))
            sample.examples = len(losses)
            if measured["loss"] is not None and sample.loss() and not sample.explains_loss(measured["loss"]):
                warn("omitting the sampling error of a validation's loss, which is not the mean of its losses")
    except (TypeError, ValueError) as error:
        warn(
            f"omitting the predictions, targets and losses of a validation, which need a row for each example: {error}"
        )
        return measured
    return sample.added_to(measured)


def as_array(values: Any) -> Any:
    """A list, an array or a tensor as an array of floats."""
    return np.asarray(values.detach().cpu().double().numpy() if hasattr(values, "detach") else values, float)


def _labels(values: Any, name: str) -> Any:
    labels = as_array(values)
    if not (np.isfinite(labels) & (labels == labels.round())).all():
        raise ValueError(f"{name} must be the numbers of classes")
    return labels
