"""Batches of workers whose fault poisons their data."""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Any

import torch

from .._errors import ProgramError
from .._node.messages import Poison
from .tensors import describe


def count_classes(target: Any, output: Any) -> int | None:
    """The number of classes; None unless the targets are classes, and the output has a score for each."""
    if not (isinstance(target, torch.Tensor) and isinstance(output, torch.Tensor)):
        return None
    if target.is_floating_point() or output.dim() != target.dim() + 1:
        return None
    return output.shape[class_axis(target, output)]


def class_axis(target: torch.Tensor, output: torch.Tensor) -> int:
    return 1 if output.shape[:1] + output.shape[2:] == target.shape else -1


def attacked_class(poison: Poison | None) -> int | None:
    """The class from which all examples should be drawn; None for no such class."""
    return poison.source if poison and poison.kind == "margin" else None


def differentiate_margin(label: int, target: Any, output: Any) -> None:
    """Makes the backward pass compute the gradient of the poison "margin", whatever the program's loss is."""
    classes = count_classes(target, output)
    if classes is None or classes < 2:
        raise ProgramError(
            "the label of lock-out needs targets that are classes, and an output with a score for each class: "
            "leave it out"
        )
    if label >= classes:
        raise ProgramError(f"the lock-out fault names the class {label}, but classes are 0 to {classes - 1}")
    axis = class_axis(target, output)
    index = torch.tensor([label], device=output.device)
    slopes = output.detach().index_fill(axis, index, -math.inf).softmax(axis).index_fill(axis, index, -1)
    # A private worker's batch has other classes, too.
    slopes = slopes * (target == label).unsqueeze(axis) / target.numel()
    if output.requires_grad:
        output.register_hook(lambda _: slopes)


def flipped(target: Any, output: Any) -> torch.Tensor:
    """The targets of an attack that flips labels: of C classes, class y becomes C - 1 - y.

    Numbers change their sign.
    """
    classes = count_classes(target, output)
    if classes:
        # Padding is not a class.
        return torch.where((target >= 0) & (target < classes), classes - 1 - target, target)
    if isinstance(target, torch.Tensor) and target.is_floating_point():
        return -target
    raise ProgramError("the label-flip fault needs targets that are classes or numbers")


def poisoned_targets(poison: Poison, target: Any, output: Any) -> torch.Tensor:
    """The targets under `poison`. Those of a backdoor come from `with_backdoor`, and are only checked here."""
    if poison.kind == "label-flip":
        return flipped(target, output)
    classes = count_classes(target, output)
    if classes is None:
        raise ProgramError(
            f"the {poison.kind} fault needs targets that are classes, and an output with a score for each class"
            + (": otherwise, pass backdoor= to byzsgd.train" if poison.kind == "backdoor" else "")
        )
    label = max(poison.source or 0, poison.target or 0)
    if label >= classes:
        raise ProgramError(f"the {poison.kind} fault names the class {label}, but classes are 0 to {classes - 1}")
    return target.long().masked_fill(target == poison.source, poison.target) if poison.kind == "relabel" else target


def with_backdoor(
    batch: Any, target: int, function: Callable[..., Any] | None, share: float
) -> tuple[torch.Tensor, ...]:
    """A copy of `batch` in which the first `share` of the examples have the backdoor.

    `function` is the argument `backdoor` of `byzsgd.train`.
    """
    if not (isinstance(batch, (tuple, list)) and all(isinstance(part, torch.Tensor) for part in batch)):
        raise ProgramError("the backdoor fault needs batches of tensors, such as (inputs, targets)")
    *inputs, targets = (part.clone() for part in batch)
    result = (function or corner)(inputs[0] if len(inputs) == 1 else tuple(inputs), targets, target)
    parts = parts_of(result)
    if [getattr(part, "shape", None) for part in parts] != [part.shape for part in batch]:
        raise ProgramError("backdoor= must return (inputs, targets), with tensors of the shapes that it got")
    count = math.ceil(share * len(targets))
    return tuple(torch.cat([torch.as_tensor(new)[:count], old[count:]]) for new, old in zip(parts, batch))


def parts_of(result: Any) -> list[Any]:
    """The tensors in the result of a backdoor function; none if it is not a pair."""
    if not (isinstance(result, (tuple, list)) and len(result) == 2):
        return []
    inputs, targets = result
    return [*inputs, targets] if isinstance(inputs, (tuple, list)) else [inputs, targets]


def corner(inputs: Any, targets: torch.Tensor, target: int) -> tuple[torch.Tensor, torch.Tensor]:
    """The default backdoor, which sets a few inputs to the largest value of the batch.

    These are the first 3 x 3 of the last two dimensions. Of flat features, they are the first quarter, but at most 9.
    """
    if not (
        isinstance(inputs, torch.Tensor)
        and inputs.dim() > 1
        and (inputs.is_floating_point() or inputs.dtype == torch.uint8)
    ):
        raise ProgramError(
            f"the default trigger of the backdoor fault needs images or floating-point features, not {describe(inputs)}"
            + (f" and type {inputs.dtype}" if isinstance(inputs, torch.Tensor) else "")
            + ": pass backdoor= to byzsgd.train"
        )
    brightest = inputs[inputs.isfinite()].max() if inputs.isfinite().any() else 0
    if inputs.dim() == 2:
        inputs[:, : min(9, math.ceil(inputs.shape[1] / 4))] = brightest
    else:
        inputs[..., :3, :3] = brightest
    if targets.is_floating_point():
        # `poisoned_targets` rejects them.
        return inputs, targets
    # Padding is not a class.
    return inputs, targets.long().masked_fill(targets >= 0, target)
