"""Finds the examples of a validation in the calls of PyTorch's losses."""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable
from typing import Any

import torch
from torch.overrides import TorchFunctionMode

from .._node.sample import Sample, as_array
from .classes import Classified
from .evaluation import CLASSES, NUMBERS, THRESHOLDS, LossCall, classified_by, labelled_by


class LossSample(Sample):
    """A sample that takes the batches of a PyTorch model."""

    def add(self, rows: int, classified: Classified | None, labelled: Classified | None, call: LossCall | None) -> None:
        """Counts a batch. `call` has computed its loss; None if no single call has."""
        self.examples += rows
        if classified and classified.target.dim() and len(classified.target):
            self.add_classes(as_array(classified.predicted), known_targets(classified), classified.classes)
        if labelled:
            self.add_labels(as_array(labelled.predicted), known_targets(labelled))
        if call is None or not call.target.dim():
            return
        self._add_losses(call)

    def _add_losses(self, call: LossCall) -> None:
        function, output, target, options, _ = call
        losses = torch.atleast_1d(function(output, target, **{**options, "reduction": "none"}))
        weights = torch.ones_like(losses)
        if function in CLASSES and not target.is_floating_point():
            counted = target != options["ignore_index"]
            by_class = options.get("weight")
            weights = counted if by_class is None else by_class[target.long() * counted] * counted
        elif function in THRESHOLDS and options.get("reduction") == "none" and losses.shape == target.shape:
            # The script takes the mean itself, over the targets that are known.
            weights = target >= 0
            losses = losses.masked_fill(~weights, 0)
        # The old option size_average overrides reduction.
        if losses.shape == weights.shape and len(losses) == len(target):
            self.add_losses(as_array(losses), as_array(weights))


def known_targets(batch: Classified) -> Any:
    """The targets as an array, with -1 for those that do not count."""
    return as_array(batch.target.masked_fill(~batch.counted, -1))


def is_mask_of_table(table: torch.Tensor, index: Any) -> bool:
    return isinstance(index, torch.Tensor) and index.dtype == torch.bool and index.dim() == table.dim() == 2


class LossObserver(TorchFunctionMode):
    """Counts what a script's own function passes to PyTorch's losses, and changes none of its results."""

    def __init__(self) -> None:
        super().__init__()
        # By loss and number of classes, since a script may compute several.
        self._samples: dict[tuple[Any, int], LossSample] = {}
        # The last results of `table[mask]`, each with its table and its mask.
        self._selections: deque[tuple[torch.Tensor, torch.Tensor, torch.Tensor]] = deque(maxlen=2)

    def __torch_function__(
        self, function: Callable[..., Any], types: Any, arguments: Any = (), options: dict[str, Any] | None = None
    ) -> Any:
        result = function(*arguments, **(options or {}))
        if (function in CLASSES or function in NUMBERS) and len(arguments) == 2:
            self._count(LossCall(function, arguments[0], arguments[1], options or {}, result))
        elif function is torch.Tensor.__getitem__ and is_mask_of_table(*arguments):
            self._selections.append((result, arguments[0], arguments[1]))
        return result

    def _before_selection(self, call: LossCall) -> LossCall:
        """Turns `loss(output[known], target[known])` into a call with all examples and labels."""
        for selected, output, known in self._selections:
            if selected is call.output:
                target = torch.full_like(output, -1).masked_scatter(known, call.target.to(output))
                return call._replace(output=output, target=target, options={})
        return call

    def _count(self, call: LossCall) -> None:
        if not call.target.dim() or not call.target.numel():
            return
        with torch.no_grad():
            whole = self._before_selection(call) if call.function in THRESHOLDS else call
            classified = classified_by(whole)
            labelled = labelled_by(whole)
            kind = call.function, classified.classes if classified else 0
            self._samples.setdefault(kind, LossSample()).add(len(whole.target), classified, labelled, call)

    def added_to(self, measured: dict[str, Any]) -> dict[str, Any]:
        """As `Sample.added_to`. Counts are used only if they give the loss or the accuracy that the script reports."""
        for sample in self._samples.values():
            accuracies = sample.accuracy, measured["accuracy"]
            is_same = None not in accuracies and math.isclose(accuracies[0] or 0, accuracies[1], abs_tol=0.01)
            if is_same or sample.explains_loss(measured["loss"]):
                return sample.added_to(measured)
        return measured
