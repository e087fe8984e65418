"""How a batch becomes the arguments of a user's module and loss, and what an exception then says about them."""

from __future__ import annotations

import inspect
import math
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

import torch

from .._errors import USE_JOIN, ProgramError, annotate
from .tensors import describe, each_tensor, is_batch_object, outline, tensors_in

# The types of inputs for modules without 64-bit parameters. NumPy and pandas return 64-bit numbers, which other layers
# do not accept.
SINGLE = {torch.float64: torch.float32, torch.complex128: torch.complex64}
WITHOUT_GRADIENTS = " to evaluate it, under torch.no_grad. If forward needs gradients, give it @torch.enable_grad()"


class Arity(NamedTuple):
    """How many positional arguments a function takes."""

    required: int
    max: float


def arity(function: Any) -> Arity:
    """That of a function, or of a module's `forward`. Any number is possible if the signature is unknown."""
    try:
        # The decorator of a function may supply arguments.
        is_module = isinstance(function, torch.nn.Module)
        signature = inspect.signature(function.forward if is_module else function, follow_wrapped=is_module)
    except (TypeError, ValueError):
        return Arity(0, math.inf)
    parameters = signature.parameters.values()
    positional = [each for each in parameters if each.kind in (each.POSITIONAL_ONLY, each.POSITIONAL_OR_KEYWORD)]
    is_open = any(each.kind is each.VAR_POSITIONAL for each in parameters)
    return Arity(sum(each.default is each.empty for each in positional), math.inf if is_open else len(positional))


def with_targets(function: Callable[..., Any]) -> Callable[[Any, Any], Any]:
    """A loss or a metric as a function of (output, target), also if it has a parameter for each of several targets."""
    if arity(function).required <= 2:
        return function
    return lambda output, target: function(output, *(target if isinstance(target, tuple) else [target]))


class Caller:
    """Calls a module and its loss."""

    def __init__(self, module: torch.nn.Module, loss: Any) -> None:
        self._module = module
        self._loss = with_targets(loss)
        self.has_loss = loss is not None
        self._max_inputs = arity(module).max
        self._min_targets = max(1, arity(loss).required - 1)
        types = [tensor.dtype for tensor in module.parameters()]
        self._narrowed = {} if SINGLE.keys() & types else SINGLE
        own = next((each for each in types if each.is_floating_point), torch.float32)
        # The first one that works stays. Inputs may be floats of another type than the first layer's, or integers such
        # as pixels for a layer that needs floats.
        self._conversions: list[Callable[[torch.Tensor], torch.Tensor]] = [
            lambda tensor: tensor,
            lambda tensor: tensor.to(own) if tensor.is_floating_point() else tensor,
            lambda tensor: tensor if tensor.is_complex() else tensor.to(own),
        ]

    def split(self, batch: Any, device: torch.device) -> tuple[Any, Any]:
        """The inputs and the target of a batch, on `device`. Several targets are a tuple."""
        batch = each_tensor(
            batch,
            lambda tensor: tensor.to(device, self._narrowed.get(tensor.dtype, tensor.dtype)),
            whole=lambda value: value.to(device),
        )
        if isinstance(batch, Mapping):
            return batch, batch
        if is_batch_object(batch):
            return (batch,), batch
        count = int(max(1, min(self._max_inputs, len(batch) - self._min_targets)))
        target = tuple(batch[count:]) if len(batch) > count + 1 else batch[-1]
        if any(isinstance(part, (tuple, list)) and part and isinstance(part[0], str) for part in batch[count:]):
            raise ProgramError(
                "the targets are texts: pass the list of all sites' classes, as in "
                'byzsgd.train(..., classes=["asthma", "flu"]), which numbers them alike everywhere. The class must '
                "be the last part of an example"
            )
        return tuple(batch[:count]), target

    def forward(self, inputs: Any) -> Any:
        """The module's output for a tuple or a dictionary of inputs."""
        errors: dict[tuple[torch.dtype, ...], Exception] = {}
        for conversion in self._conversions:
            converted = each_tensor(inputs, conversion)
            types = tuple(tensor.dtype for tensor in tensors_in(converted))
            if types in errors:
                continue
            try:
                output = self._module(**converted) if isinstance(inputs, Mapping) else self._module(*converted)
            except Exception as error:
                errors[types] = error
            else:
                self._conversions = [conversion]
                return output
        first = next(iter(errors.values()))
        arguments = f"(**{outline(inputs)})" if isinstance(inputs, Mapping) else outline(inputs)
        annotate(first, f"ByzSGD called model{arguments}" + ("" if torch.is_grad_enabled() else WITHOUT_GRADIENTS))
        raise first

    def loss(self, output: Any, target: Any) -> torch.Tensor:
        """The loss, a tensor of one element."""
        try:
            value = self._loss(output, target)
        except Exception as error:
            annotate(
                error,
                f"ByzSGD called the loss with the model's output, {outline(output)}, and the target, {outline(target)}"
                ", and expects the mean over the batch. Documentation/your-model.md#data-and-metrics says "
                "how an example becomes these arguments",
            )
            raise
        if not isinstance(value, torch.Tensor) or value.numel() != 1:
            raise ProgramError(
                f"the loss must be a tensor of one element, the mean over the batch, not {describe(value)}. Add up "
                f"several losses; if each has its own optimizer, {USE_JOIN}"
            )
        return value
