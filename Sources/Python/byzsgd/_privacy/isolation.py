"""Keeps what happens to one private example from showing anywhere else."""

from __future__ import annotations

import copy
import math
import os
import sys
from collections import deque
from collections.abc import Callable
from typing import Any

import numpy as np
import torch
from torch.nn import functional
from torch.overrides import TorchFunctionMode

from .._model.evaluation import CLASSES
from .._model.network import Network

# The attributes that every module has, such as its hooks.
STANDARD = vars(torch.nn.Module()).keys() - {"_buffers", "_parameters"}


class ModuleState:
    """All that a module and its loss hold, except for the values of frozen parameters, which `Layout` watches.

    It is restored after each computation, whether or not it seems to have changed. So an example cannot reach later
    ones through a buffer or an attribute, and a worker sends the statistics that it has received.
    """

    def __init__(self, network: Network) -> None:
        losses = network.loss.modules() if isinstance(network.loss, torch.nn.Module) else ()
        self._attributes = [(vars(part), dict(vars(part))) for part in (*network.parts, *losses)]
        # Each with a copy of its content, by identity.
        self._containers: dict[int, tuple[Any, Any]] = {}
        self._tensors: dict[int, tuple[torch.Tensor, torch.Tensor]] = {}
        for _, attributes in self._attributes:
            for name in attributes.keys() - STANDARD:
                self._add(attributes[name])
        self._add(network.loss)
        for tensor in network.local.values():
            self._tensors[id(tensor)] = tensor, tensor.detach().clone()

    def _add(self, value: Any) -> None:
        if isinstance(value, torch.Tensor):
            if value.requires_grad or not isinstance(value, torch.nn.Parameter):
                self._tensors[id(value)] = value, value.detach().clone()
        elif isinstance(value, (dict, list, set, deque, np.ndarray)) and id(value) not in self._containers:
            self._containers[id(value)] = value, copy.copy(value)
            for part in value.values() if isinstance(value, dict) else value if isinstance(value, list) else ():
                self._add(part)
        elif isinstance(value, tuple):
            for part in value:
                self._add(part)
        elif hasattr(value, "__dict__") and not isinstance(value, torch.nn.Module) and is_of_program(type(value)):
            self._add(vars(value))

    def restore(self) -> None:
        for container, content in *self._attributes, *self._containers.values():
            if isinstance(container, np.ndarray):
                if container.flags.writeable:
                    container[...] = content
                continue
            container.clear()
            (container.update if isinstance(container, (dict, set)) else container.extend)(content)
        for tensor, content in self._tensors.values():
            # Unlike `copy_`, this also restores the shape, and works for views whose elements share memory.
            tensor.data = content.clone()


def is_of_program(kind: type) -> bool:
    """Whether the user has defined a class. Objects of libraries, such as loggers, lead to all of the process."""
    file = getattr(sys.modules.get(kind.__module__), "__file__", None)
    return file is not None and "-packages" not in file and not file.startswith(os.path.dirname(os.__file__))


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
