"""Tensors, alone and inside of batches and outputs."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from typing import Any

import torch


def each_tensor(
    value: Any, function: Callable[[torch.Tensor], Any], whole: Callable[[Any], Any] = lambda value: value
) -> Any:
    """Applies `function` to all tensors in a tuple, list, dictionary or tensor.

    Applies `whole` to other objects with a method `to`, such as packed sequences.
    """
    if isinstance(value, torch.Tensor):
        return function(value)
    if hasattr(value, "to"):
        return whole(value)
    if isinstance(value, Mapping):
        return {name: each_tensor(part, function, whole) for name, part in value.items()}
    if isinstance(value, (tuple, list)):
        parts = [each_tensor(part, function, whole) for part in value]
        return type(value)(*parts) if hasattr(value, "_fields") else type(value)(parts)
    return value


def tensors_in(value: Any) -> list[torch.Tensor]:
    """All tensors in a tuple, list, dictionary or tensor."""
    if isinstance(value, torch.Tensor):
        return [value]
    parts = value.values() if isinstance(value, Mapping) else value if isinstance(value, (tuple, list)) else ()
    return [tensor for part in parts for tensor in tensors_in(part)]


def all_finite(tensor: torch.Tensor) -> bool:
    """Whether no element is infinite or NaN. A sum is quicker to compute, and nearly always enough."""
    tensor = torch.view_as_real(tensor) if tensor.is_complex() else tensor
    return math.isfinite(tensor.sum()) or bool(tensor.isfinite().all())


def describe(value: Any) -> str:
    if isinstance(value, torch.Tensor):
        return f"a tensor of shape {list(value.shape)}"
    return f"an object of type {type(value).__name__}"


def real(tensor: torch.Tensor) -> torch.Tensor:
    """A view of a complex tensor as pairs of real numbers; other tensors unchanged."""
    return torch.view_as_real(tensor.resolve_conj()) if tensor.is_complex() else tensor


def is_floating(tensor: torch.Tensor) -> bool:
    return tensor.is_floating_point() or tensor.is_complex()
