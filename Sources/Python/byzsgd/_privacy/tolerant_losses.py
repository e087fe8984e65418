"""Keeps the values of one private example from causing an exception."""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Any

import torch
from torch.nn import functional
from torch.overrides import TorchFunctionMode

from .._model.evaluation import CLASSES


class TolerantLosses(TorchFunctionMode):
    """Lets PyTorch's losses return NaN where they would raise an exception for a value.

    Servers can choose weights that give NaN for one person alone. An exception would make the worker repeat the batch
    in parts, and they would see that it takes longer.
    """

    def __torch_function__(
        self, function: Callable[..., Any], types: Any, arguments: Any = (), options: dict[str, Any] | None = None
    ) -> Any:
        options = options or {}
        if function in CLASSES and arguments[1].is_floating_point() and arguments[1].dim() < arguments[0].dim():
            # One missing label turns a whole column of pandas into floats.
            scores, labels, *others = arguments
            arguments = scores, labels.masked_fill(labels != labels.round(), -1).long(), *others
        ranges = valid_ranges(function, arguments)
        if not ranges:
            return function(*arguments, **options)
        arguments = list(arguments)
        factor: Any = 1
        for position, (low, high) in ranges.items():
            values = arguments[position]
            is_valid = (values >= low) & (values <= high)
            if "ignore_index" in options:
                is_valid = is_valid | (values == options["ignore_index"])
            arguments[position] = torch.where(is_valid, values, torch.zeros_like(values))
            factor = factor * torch.where(is_valid.all(), 1.0, math.nan)
        return function(*arguments, **options) * factor


def valid_ranges(function: Callable[..., Any], arguments: Any) -> dict[int, tuple[float, float]]:
    """By position, the values that a loss accepts in its arguments. Each range includes 0."""
    if function is functional.binary_cross_entropy:
        return {0: (0, 1), 1: (0, 1)}
    if function is functional.gaussian_nll_loss and isinstance(arguments[2], torch.Tensor):
        return {2: (0, math.inf)}
    if (function in CLASSES or function is functional.multi_margin_loss) and not arguments[1].is_floating_point():
        scores = arguments[0]
        return {1: (0, scores.shape[min(1, scores.dim() - 1)] - 1)}
    return {}
