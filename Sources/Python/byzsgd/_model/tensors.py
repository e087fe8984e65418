"""Tensors, alone and inside of batches and outputs."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from typing import Any

import torch

from .._errors import some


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


def is_batch_object(value: Any) -> bool:
    """Whether a value is a library's own object for inputs and targets, such as a batch of graphs."""
    return hasattr(value, "to") and not isinstance(value, (torch.Tensor, Mapping, tuple, list))


def tensors_in(value: Any) -> list[torch.Tensor]:
    """All tensors in a tuple, list, dictionary or tensor."""
    if isinstance(value, torch.Tensor):
        return [value]
    parts = value.values() if isinstance(value, Mapping) else value if isinstance(value, (tuple, list)) else ()
    return [tensor for part in parts for tensor in tensors_in(part)]


def rows_of(batch: Any, count: int, rows: slice | list[int]) -> Any:
    """Some of the `count` examples of a batch."""
    return each_tensor(batch, lambda tensor: tensor[rows] if tensor.shape[:1] == (count,) else tensor)


def concatenated(first: Any, second: Any) -> Any:
    """One batch with the examples of two.

    Raises:
        TypeError, RuntimeError: The batches differ in structure or shapes, or only one has floating-point numbers.
    """
    if isinstance(first, torch.Tensor) and isinstance(second, torch.Tensor):
        if is_floating(first) == is_floating(second):
            return torch.cat([first, second.to(first.device)])
    elif isinstance(first, Mapping) and isinstance(second, Mapping):
        if first.keys() == second.keys():
            return {name: concatenated(first[name], second[name]) for name in first}
    elif isinstance(first, (tuple, list)) and isinstance(second, (tuple, list)):
        # PyTorch collates texts into a sequence with an element for each example.
        if all(isinstance(each, str) for each in (*first, *second)):
            return [*first, *second]
        if len(first) == len(second):
            parts = [concatenated(*pair) for pair in zip(first, second)]
            return type(first)(*parts) if hasattr(first, "_fields") else type(first)(parts)
    raise TypeError("the batches differ")


def all_finite(tensor: torch.Tensor) -> bool:
    """Whether no element is infinite or NaN. A sum is faster to compute, and nearly always enough."""
    tensor = torch.view_as_real(tensor) if tensor.is_complex() else tensor
    return math.isfinite(tensor.sum()) or bool(tensor.isfinite().all())


def differ(previous: torch.Tensor, now: torch.Tensor, tolerance: float = 1e-4) -> bool:
    """Whether two outputs differ by more than rounding errors: `tolerance` times the largest element."""
    if previous.shape != now.shape:
        return True
    if not previous.numel():
        return False
    previous = previous.nan_to_num()
    now = now.nan_to_num()
    return bool((previous - now).abs().max() > tolerance * previous.abs().max() + 1e-12)


def describe(value: Any) -> str:
    if isinstance(value, torch.Tensor):
        return f"a tensor of shape {list(value.shape)}"
    return f"an object of type {type(value).__name__}"


def real(tensor: torch.Tensor) -> torch.Tensor:
    """A view of a complex tensor as pairs of real numbers; other tensors unchanged."""
    return torch.view_as_real(tensor.resolve_conj()) if tensor.is_complex() else tensor


def load_rounded(tensor: torch.Tensor, values: torch.Tensor) -> None:
    """Copies 32-bit floats to a tensor of any type. An element stays as it is if it rounds to its new value."""
    if tensor.dtype != torch.float32:
        values = values.to(tensor.device)
        converted = (values if tensor.is_floating_point() else values.round()).to(tensor)
        values = torch.where(tensor.float() == values, tensor, converted)
    tensor.copy_(values)


def is_floating(tensor: torch.Tensor) -> bool:
    return tensor.is_floating_point() or tensor.is_complex()


def is_half(tensor: torch.Tensor) -> bool:
    return tensor.dtype in (torch.float16, torch.bfloat16)


def widened(value: Any) -> Any:
    """An output or a target with 32-bit floats in place of 16-bit ones, which NumPy does not have or sums badly."""
    if not any(map(is_half, tensors_in(value))):
        return value
    result = each_tensor(value, lambda tensor: tensor.float() if is_half(tensor) else tensor)
    # Outputs of Hugging Face are dictionaries with attributes.
    return type(value)(**result) if hasattr(value, "to_tuple") else result


def outline(value: Any) -> str:
    """The types and shapes in a batch or an output, without any value: `(float32[8, 4], int64[8])`."""
    if hasattr(value, "dtype") and hasattr(value, "shape"):
        return f"{str(value.dtype).removeprefix('torch.')}{list(value.shape)}"
    if isinstance(value, Mapping):
        return "{" + some([f"{name!r}: {outline(part)}" for name, part in value.items()]) + "}"
    if isinstance(value, (tuple, list)):
        parts = some([outline(part) for part in value])
        return f"({parts})" if isinstance(value, tuple) else f"[{parts}]"
    return type(value).__name__
