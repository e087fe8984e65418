"""Loads an exported file or a checkpoint into a PyTorch module."""

from __future__ import annotations

import json
import os
from typing import Any

import numpy as np
import torch
from numpy.typing import NDArray

from .._errors import ProgramError, some
from .._roles import COUNTER, FROZEN, STATISTIC, TRAINED
from . import safetensors
from .frozen import are_close, samples
from .generators import seeded
from .layout import Layout, as_module
from .network import FROZEN_PREFIX, LOCAL_PREFIX
from .tensors import real


def load(module: Any, path: str | os.PathLike[str]) -> Any:
    """See `byzsgd.load`. After an error, the module is unchanged."""
    tensors, frozen, local, seed = read(path)
    if callable(module) and not isinstance(module, torch.nn.Module):
        module = seeded(seed, module)
    layout = Layout(as_module(module))
    own = {alias: entry for entry in layout.entries.values() for alias in entry.names} | layout.entries
    # A checkpoint contains more than the model.
    tensors = {
        name: tensor
        for name, tensor in tensors.items()
        if name in own or not name.startswith(("momentum.", "aggregate."))
    }
    for name in [*tensors, *frozen]:
        if name not in own:
            raise ProgramError(f"{path} has a tensor {name}, which the module lacks")
    covered = {own[name] for name in [*tensors, *frozen, *local] if name in own}
    needed = layout.having(TRAINED, STATISTIC, COUNTER, FROZEN)
    if missing := [name for name, entry in needed.items() if entry not in covered]:
        raise ProgramError(f"{path} lacks the tensors {some(missing)} of the module: pass the model that was trained")
    for name, there in frozen.items():
        if not are_close(there, samples(own[name].tensor)):
            raise ProgramError(
                f"{path}: {name} was not trained, and has other values in this module. If it is random, pass the "
                "function that returns the module to byzsgd.load, not the module"
            )
    targets = {name: real(own[name].tensor.detach()) for name in tensors}
    for name, target in targets.items():
        if target.shape != tensors[name].shape:
            raise ProgramError(
                f"{path}: {name} has the shape {list(tensors[name].shape)}, but {list(target.shape)} in the module"
            )
    for name, target in targets.items():
        target.copy_(tensors[name])
    layout.module.eval()
    return module


def read(path: str | os.PathLike[str]) -> tuple[dict[str, torch.Tensor], dict[str, NDArray[Any]], list[str], int]:
    """A file's tensors, its samples of frozen tensors, its names of local tensors, and the run's seed."""
    with open(path, "rb") as file:
        try:
            tensors, notes = safetensors.read(file)
        except safetensors.Malformed as error:
            raise ProgramError(f"{path} is not a valid safetensors file: {error}") from None
    # What nodes only compare is in the notes of an exported file, and among the tensors of a checkpoint.
    prefixes = FROZEN_PREFIX, LOCAL_PREFIX
    try:
        seed = int(notes.get("seed", 0))
        compared = {
            name: np.array(json.loads(text), float) for name, text in notes.items() if name.startswith(prefixes)
        }
    except (ValueError, TypeError, AttributeError, OverflowError, RecursionError):
        raise ProgramError(f"{path} has other metadata than byzsgd export writes") from None
    compared.update((name, tensors.pop(name).float().numpy()) for name in list(tensors) if name.startswith(prefixes))
    frozen, local = (
        {name.removeprefix(prefix): value for name, value in compared.items() if name.startswith(prefix)}
        for prefix in prefixes
    )
    return tensors, frozen, list(local), seed
