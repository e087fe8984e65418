"""What the arguments `local` and `trained_later` select of a module."""

from __future__ import annotations

import difflib
from collections.abc import Iterable
from fnmatch import fnmatchcase
from typing import Any

import torch

from .._errors import ProgramError
from .tensors import describe


def selected(argument: str, selectors: Any, module: torch.nn.Module, names: dict[str, torch.Tensor]) -> set[int]:
    """The identities (`id`) of the tensors that `selectors` select. Each selector must select one.

    argument   the name of the argument in messages
    selectors  a name pattern, a class of modules, a module or a tensor, or any number of them
    names      the tensors that may be selected, under all their names
    """
    allowed = set(map(id, names.values()))
    found = set()
    for selector in flattened(argument, selectors):
        matches = allowed & set(map(id, tensors_of(selector, module, names)))
        if not matches:
            raise ProgramError(f"{argument}= {mismatch(selector, module, names)}")
        found |= matches
    return found


def flattened(argument: str, selectors: Any) -> list[Any]:
    if isinstance(selectors, (str, type, torch.nn.Module, torch.Tensor)):
        return [selectors]
    if isinstance(getattr(selectors, "value", None), torch.Tensor):  # A variable of Keras.
        return [selectors.value]
    if not isinstance(selectors, Iterable):
        raise ProgramError(
            f'{argument}= takes names such as "head.*", classes such as nn.BatchNorm2d, modules and tensors, not '
            f"{describe(selectors)}"
        )
    return [selector for part in selectors for selector in flattened(argument, part)]


def tensors_of(selector: Any, module: torch.nn.Module, names: dict[str, torch.Tensor]) -> list[torch.Tensor]:
    if isinstance(selector, torch.Tensor):
        return [selector]
    if isinstance(selector, str):
        # The name of a layer selects all that is in it.
        patterns = selector, f"{selector}[./]*"
        return [tensor for name, tensor in names.items() if any(fnmatchcase(name, each) for each in patterns)]
    is_class = isinstance(selector, type)
    parts = [part for part in parts_of(module) if isinstance(part, selector)] if is_class else [selector]
    return [tensor for part in parts for tensor in (*part.parameters(), *part.buffers())]


def parts_of(module: torch.nn.Module) -> list[torch.nn.Module]:
    """All layers. Keras does not register those in lists with PyTorch, and has no public way to list them all."""
    return [layer for part in module.modules() for layer in getattr(part, "_flatten_layers", lambda: [part])()]


def mismatch(selector: Any, module: torch.nn.Module, names: dict[str, torch.Tensor]) -> str:
    """Why a selector selects nothing, as the end of a sentence."""
    if isinstance(selector, str):
        wanted = selector
        candidates = [*names, *(name.rpartition(".")[0] + ".*" for name in names if "." in name)]
        text = f'"{selector}"'
    elif isinstance(selector, type):
        text = selector.__name__
        wanted = text
        candidates = [type(part).__name__ for part in parts_of(module) if tensors_of(part, module, names)]
    else:
        return (
            f"has {describe(selector)}, which selects no tensor of the model: pass a part of this model, or its name, "
            f'such as "{next(iter(names), "head.*")}"'
        )
    nearest = difflib.get_close_matches(wanted, candidates, 1, 0)
    return f"has {text}, which selects no tensor of the model" + (f"; the nearest is {nearest[0]}" if nearest else "")
