"""Undoes whatever an example writes into a module.

An example that stayed there would change the gradients of those after it, and so move their sum by more than `clip`.
"""

from __future__ import annotations

import array
import contextlib
import functools
import operator
import random
import secrets
import threading
import types
from collections import OrderedDict, deque
from collections.abc import Iterator
from typing import Any

import numpy as np
import torch

from .._model.network import Network

# Up to so many elements, a tensor is copied for each computation. A larger one is copied only if that writes to it.
MAX_COPIED = 4096
CONTAINERS = OrderedDict, dict, list, set, deque, bytearray, array.array
GENERATORS = torch.Generator, random.Random, np.random.RandomState, np.random.Generator
# These hold nothing that can change.
CONSTANTS = {type(None), bool, int, float, str, bytes}
# Objects of these packages belong to the whole process, and other threads may use them.
PROCESS_WIDE = "logging.", "threading.", "asyncio.", "concurrent.", "multiprocessing.", "torch._dynamo.", "torch._ops."
# The attributes in which a tensor has its hooks: each is a dictionary, or None before the first hook.
HOOKS = "_backward_hooks", "_post_accumulate_grad_hooks"
# The value of a slot that is not set.
MISSING = object()


class ModuleState:
    """All that can be reached from the attributes of a module and its loss, whichever library has made it.

    That leaves out global variables, those of enclosing functions, files, and what compiled code keeps out of sight.
    """

    def __init__(self, network: Network) -> None:
        self._tensors: list[SavedTensor] = []
        self._arrays: list[tuple[Any, Any]] = []
        # Each with its type among `CONTAINERS` and its `elements`. Most are empty: a layer has a dozen for its hooks.
        self._containers: list[tuple[Any, Any, list[Any]]] = []
        self._empty: list[tuple[Any, Any]] = []
        # Attributes that are in no dictionary: owner, name and value.
        self._slots: list[tuple[Any, str, Any]] = []
        self._generators: list[Any] = []
        seen = {}
        waiting = [network.module, network.loss]
        while waiting:
            value = waiting.pop()
            if type(value) not in CONSTANTS and id(value) not in seen:
                seen[id(value)] = value
                waiting += self._save(value)

    @contextlib.contextmanager
    def isolated(self) -> Iterator[None]:
        """Afterwards, the module is as it was when this state was made, also after an exception."""
        for generator in self._generators:
            reseed(generator)
        try:
            for tensor in self._tensors:
                tensor.lend()
            # An example can fail while its code has turned gradients off.
            with torch.set_grad_enabled(torch.is_grad_enabled()):
                yield
        finally:
            self.restore()

    def _save(self, value: Any) -> list[Any]:
        """Saves one object, and returns those that it holds."""
        kind: Any = type(value)
        held: list[Any] = []
        if base := container_type(kind):
            content = elements(value, base)
            if content:
                self._containers.append((value, base, content))
            else:
                self._empty.append((value, base))
            if kind is base:
                return content
            held += content
        elif is_process_wide(kind):
            return []
        elif isinstance(value, torch.Tensor):
            self._tensors.append(SavedTensor(value))
        elif isinstance(value, np.ndarray) and value.flags.writeable:
            self._arrays.append((value, value.copy()))
            held += value.flat if value.dtype == object else ()
        elif isinstance(value, (tuple, frozenset)):
            held += value
        elif isinstance(value, GENERATORS):
            self._generators.append(value)
        elif isinstance(value, (types.MethodType, types.BuiltinMethodType)):
            held.append(value.__self__)
        elif isinstance(value, memoryview):
            held.append(value.obj)
        elif isinstance(value, threading.local):
            held.append(vars(value))
        elif isinstance(value, functools.partial):
            held += value.func, value.args, value.keywords
        elif isinstance(value, torch.nn.Module):
            held += class_attributes(kind)
        for name in script_attributes(value) if isinstance(value, torch.jit.ScriptModule) else slot_names(kind):
            held.append(getattr(value, name, MISSING))
            self._slots.append((value, name, held[-1]))
        return [*held, vars(value)] if kind.__dictoffset__ and hasattr(value, "__dict__") else held

    def restore(self) -> None:
        for container, base in self._empty:
            if container:
                refill(container, base, [])
        for container, base, content in self._containers:
            now = elements(container, base)
            if len(now) != len(content) or not all(map(operator.is_, now, content)):
                refill(container, base, content)
        for owner, name, value in self._slots:
            if getattr(owner, name, MISSING) is value:
                continue
            if value is MISSING:
                delattr(owner, name)
            else:
                setattr(owner, name, value)
        for tensor in self._tensors:
            tensor.restore()
        for values, content in self._arrays:
            values[...] = content


class SavedTensor:
    """A tensor whose memory no example gets.

    Noticing writes would not do: PyTorch counts none that go through `data` or NumPy.
    """

    def __init__(self, tensor: torch.Tensor) -> None:
        self.tensor = tensor
        self.is_leaf = tensor.is_leaf
        self.requires_grad = tensor.requires_grad
        self.hooks = {name: dict(getattr(tensor, name, None) or {}) for name in HOOKS}
        if tensor._base is not None and not tensor.requires_grad:
            # `restore` could not detach a view.
            with contextlib.suppress(RuntimeError):
                torch.utils.swap_tensors(tensor, tensor.data)
        is_plain = type(tensor.data) is torch.Tensor and tensor.layout == torch.strided and not tensor.is_quantized
        self.is_lazy = is_plain and (tensor.is_cpu or tensor.is_cuda) and tensor.numel() > MAX_COPIED
        # Memory that cannot be resized is shared with NumPy or a file. It is replaced once.
        if not self.is_lazy or not tensor.untyped_storage().resizable() or tensor.is_cpu and tensor.is_shared():
            tensor.data = copied(tensor.data, is_lazy=False)
        self.data = tensor.data

    def lend(self) -> None:
        """Gives the tensor a copy of its memory."""
        self.tensor.data = copied(self.data, self.is_lazy)

    def restore(self) -> None:
        tensor = self.tensor
        if self.is_leaf:
            if not tensor.is_leaf:
                # An operation in place has tied it to the example's graph.
                tensor.detach_()
            tensor.grad = None
            tensor.requires_grad = self.requires_grad
        tensor.data = self.data
        for name, saved in self.hooks.items():
            if (hooks := getattr(tensor, name, None)) is not None:
                hooks.clear()
                hooks.update(saved)


def copied(tensor: torch.Tensor, is_lazy: bool) -> torch.Tensor:
    """A lazy copy shares the memory until the first write, by whatever means. PyTorch has no public name for it."""
    with torch.inference_mode() if tensor.is_inference() else contextlib.nullcontext():
        return torch._lazy_clone(tensor) if is_lazy else tensor.clone()


def reseed(generator: Any) -> None:
    """Hides how much earlier examples have drawn. A restored generator would give all examples the same numbers."""
    if isinstance(generator, torch.Generator):
        generator.manual_seed(secrets.randbits(64))
    elif isinstance(generator, np.random.Generator):
        generator.bit_generator.state = type(generator.bit_generator)().state
    else:
        generator.seed()


def elements(container: Any, base: Any) -> list[Any]:
    """The elements of a container of the type `base`; of a dictionary, all keys and then all values."""
    return [*base.keys(container), *base.values(container)] if issubclass(base, dict) else [*base.__iter__(container)]


def refill(container: Any, base: Any, content: list[Any]) -> None:
    """Replaces the `elements` of a container. It avoids the methods of subclasses, which may refuse or track that."""
    if base in (bytearray, array.array):
        # While a view of them exists, these cannot be emptied.
        container[:] = bytes(content) if base is bytearray else array.array(container.typecode, content)
        return
    base.clear(container)
    if issubclass(base, dict):
        for key, value in zip(content, content[len(content) // 2 :]):
            base.__setitem__(container, key, value)
    else:
        (base.update if base is set else base.extend)(container, content)


@functools.cache
def container_type(kind: type) -> type | None:
    return next((base for base in CONTAINERS if issubclass(kind, base)), None)


@functools.cache
def is_process_wide(kind: type) -> bool:
    if issubclass(kind, torch.nn.Module):
        return False
    is_of_package = any(f"{base.__module__}.".startswith(PROCESS_WIDE) for base in kind.__mro__)
    return is_of_package or issubclass(kind, (type, types.ModuleType))


@functools.cache
def slot_names(kind: type) -> list[str]:
    members = (item for base in kind.__mro__ if "__slots__" in vars(base) for item in vars(base).items())
    return [name for name, member in members if isinstance(member, types.MemberDescriptorType)]


@functools.cache
def class_attributes(kind: type) -> list[Any]:
    """The containers and arrays that a layer has from its class, as with `seen = []` in the class's body."""
    values = (value for base in kind.__mro__ for name, value in vars(base).items() if not name.startswith("__"))
    return [value for value in values if isinstance(value, (*CONTAINERS, torch.Tensor, np.ndarray))]


def script_attributes(module: Any) -> set[str]:
    """TorchScript keeps these outside of Python."""
    tensors = *module.named_parameters(recurse=False), *module.named_buffers(recurse=False)
    concrete = getattr(module, "_concrete_type", None)
    return {"training", *dict(tensors), *(concrete.get_attributes() if concrete else ())}
