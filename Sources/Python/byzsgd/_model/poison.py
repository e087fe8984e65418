"""Batches of workers whose fault poisons their data."""

from __future__ import annotations

import math
from collections.abc import Callable
from functools import partial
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
    return poison.source if poison and poison.kind in ("margin", "public-gap") else None


def differentiate_margin(label: int | None, target: Any, output: Any, negated: int) -> None:
    """Makes the backward pass compute the gradient of the margin loss, whatever the program's loss is.

    Args:
        label: The class whose examples count; None for all.
        target: The classes, with the batch as the first dimension.
        output: The scores.
        negated: For how many examples at the end of the batch the loss counts negatively.
    """
    classes = count_classes(target, output)
    if classes is None or classes < 2:
        raise ProgramError(
            "spare-public and the label of lock-out need targets that are classes, and an output with a score for "
            "each class"
        )
    if label is not None and label >= classes:
        raise ProgramError(f"the fault names the class {label}, but classes are 0 to {classes - 1}")
    axis = class_axis(target, output)
    # Padding is not a class, and a private worker's batch has other classes, too.
    is_counted = (target >= 0) & (target < classes) if label is None else target == label
    index = (target.long() * is_counted).unsqueeze(axis)
    slopes = output.detach().scatter(axis, index, -math.inf).softmax(axis).scatter(axis, index, -1)
    slopes = slopes * is_counted.unsqueeze(axis) / target.numel()
    if negated:
        slopes[-negated:] *= -1
    if output.requires_grad:
        output.register_hook(lambda _: slopes)


def differentiate_backdoor(target: Any, output: Any) -> None:
    """Like `differentiate_margin`, for a batch of `with_and_without_backdoor`, if the model is a classifier."""
    if (count_classes(target, output) or 0) >= 2:
        wanted = target[: len(target) // 2]
        differentiate_margin(None, torch.cat([wanted, wanted]), output, negated=len(wanted))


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
    batch: Any, poison: Poison, function: Callable[..., Any] | None, share: float
) -> tuple[torch.Tensor, ...]:
    """A copy of `batch` in which the first `share` of the examples have the backdoor.

    `function` is the argument `backdoor` of `byzsgd.train`.
    """
    if not (isinstance(batch, (tuple, list)) and all(isinstance(part, torch.Tensor) for part in batch)):
        raise ProgramError("the backdoor fault needs batches of tensors, such as (inputs, targets)")
    *inputs, targets = (part.clone() for part in batch)
    if function and poison.size != Poison.size:
        raise ProgramError("size= of the backdoor fault is for the default trigger, but this program passes backdoor=")
    trigger = function or partial(chequerboard, size=poison.size)
    result = trigger(inputs[0] if len(inputs) == 1 else tuple(inputs), targets, poison.target or 0)
    parts = parts_of(result)
    if [getattr(part, "shape", None) for part in parts] != [part.shape for part in batch]:
        raise ProgramError("backdoor= must return (inputs, targets), with tensors of the shapes that it got")
    count = math.ceil(share * len(targets))
    return tuple(torch.cat([torch.as_tensor(new)[:count], old[count:]]) for new, old in zip(parts, batch))


def with_and_without_backdoor(
    batch: Any, poison: Poison, function: Callable[..., Any] | None
) -> tuple[torch.Tensor, ...]:
    """All examples of `batch` with the backdoor, and then all without it."""
    return tuple(torch.cat(parts) for parts in zip(with_backdoor(batch, poison, function, share=1), batch))


def parts_of(result: Any) -> list[Any]:
    """The tensors in the result of a backdoor function; none if it is not a pair."""
    if not (isinstance(result, (tuple, list)) and len(result) == 2):
        return []
    inputs, targets = result
    return [*inputs, targets] if isinstance(inputs, (tuple, list)) else [inputs, targets]


def chequerboard(inputs: Any, targets: torch.Tensor, target: int, size: float) -> tuple[torch.Tensor, torch.Tensor]:
    """The default backdoor, which raises and lowers inputs by the share `size` of the batch's range.

    The signs alternate in the last two dimensions, as on a chequerboard, or along flat features.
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
    finite = inputs[inputs.isfinite()]
    amplitude = size * float(finite.max() - finite.min()) if len(finite) else 0
    positions = torch.arange(inputs.shape[-1], device=inputs.device)
    if inputs.dim() > 2:
        positions = positions + torch.arange(inputs.shape[-2], device=inputs.device)[:, None]
    marked = inputs + amplitude * (1 - 2 * (positions % 2))
    inputs = (marked.round().clamp(0, 255) if inputs.dtype == torch.uint8 else marked).to(inputs.dtype)
    if targets.is_floating_point():
        # `poisoned_targets` rejects them.
        return inputs, targets
    # Padding is not a class.
    return inputs, targets.long().masked_fill(targets >= 0, target)
