"""Reads an exported file, and loads it into a PyTorch module. Documentation/results.md#model-files has the format.

`ExportedFile.swift` and `ExportMetadata.swift` must accept the same files.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import numpy as np
import torch
from numpy.typing import NDArray

from .._errors import ProgramError, some, warn
from .._roles import COUNTER, FROZEN, FROZEN_PREFIX, LOCAL, LOCAL_PREFIX, STATISTIC, TRAINED
from . import safetensors
from .frozen import are_close, bits, samples
from .generators import seeded
from .layout import Entry, Layout, as_module
from .safetensors import Malformed
from .tensors import load_rounded, real

VERSION = "2"


@dataclass(frozen=True)
class ExportedFile:
    """A valid file. `frozen` has the samples of the run's frozen tensors, and `local` the names of its local ones."""

    path: str | os.PathLike[str]
    seed: int
    tensors: dict[str, torch.Tensor]
    frozen: dict[str, NDArray[Any]]
    local: set[str]

    def values_for(self, layout: Layout) -> dict[Entry, torch.Tensor]:
        """The numbers that the file has for the tensors of a module. Raises an error if it is of another model."""
        own = layout.by_name()
        for name in [*self.tensors, *self.frozen]:
            if name not in own:
                raise ProgramError(f"{self.path} has a tensor {some([name])}, which the module lacks")
        values: dict[Entry, torch.Tensor] = {}
        for name, tensor in self.tensors.items():
            entry = own[name]
            shape = real(entry.tensor).shape
            if tensor.shape != shape:
                problem = f"{self.path}: {name} has the shape {list(tensor.shape)}, but {list(shape)} in the module"
                if entry.role != LOCAL:
                    raise ProgramError(problem)
                # Local tensors may have another shape at each site.
                warn(problem)
            elif not are_identical(values.setdefault(entry, tensor), tensor):
                raise ProgramError(f"{self.path} has different numbers for {name} and a tensor that is tied to it")
        covered = values.keys() | {own.get(name) for name in [*self.frozen, *self.local]}
        needed = layout.having(TRAINED, STATISTIC, COUNTER, FROZEN)
        if missing := [name for name, entry in needed.items() if entry not in covered]:
            raise ProgramError(
                f"{self.path} lacks the tensors {some(missing)} of the module: pass the model that was trained"
            )
        for name, there in self.frozen.items():
            if are_close(there, samples(values.get(own[name], own[name].tensor))):
                continue
            if own[name] in values:
                raise ProgramError(f"{self.path}: its frozen tensor {name} is not the one that the run had")
            raise ProgramError(
                f"{self.path}: {name} was not trained, and has other values in this module. Add it to the file with "
                "byzsgd export RUN FILE PROGRAM. If it is random, byzsgd.load can instead get the function that "
                "returns the module"
            )
        return values


def load(module: Any, path: str | os.PathLike[str]) -> Any:
    """See `byzsgd.load`. After an error, the module is unchanged."""
    file = read(path)
    if callable(module) and not isinstance(module, torch.nn.Module):
        module = seeded(file.seed, module)
    layout = Layout(as_module(module))
    for entry, value in file.values_for(layout).items():
        assign(entry, value)
    layout.module.eval()
    return module


def load_unsent(layout: Layout, path: str) -> None:
    """Takes the tensors that no server sends from a run's initial model. A module without any needs no file."""
    unsent = {**layout.having(FROZEN), **{name: layout.entries[name] for name in layout.chosen_local}}
    if not unsent:
        return
    try:
        file = read(path)
    except OSError as error:
        raise ProgramError(
            f"initial_model: cannot read {some([path])}: {error.strerror}. Copy the file to this host: workers need "
            f"it, too, since no server sends the frozen or local tensors {some(list(unsent))}"
        ) from None
    values = file.values_for(layout)
    for entry in values.keys() & unsent.values():
        assign(entry, values[entry])
    if lacking := [name for name, entry in unsent.items() if entry not in values and name not in file.frozen]:
        warn(f"{path} has no values for {some(lacking)}, which stay as the program makes them")


def assign(entry: Entry, value: torch.Tensor) -> None:
    target = real(entry.tensor.detach())
    is_rounded = value.dtype == torch.float32 and target.dtype != torch.float32
    if is_rounded and entry.role in (STATISTIC, COUNTER):
        load_rounded(target, value)
    # PyTorch cannot write to a constant that was made with `expand`.
    elif not are_identical(target.cpu(), value):
        target.copy_(value)


def are_identical(left: torch.Tensor, right: torch.Tensor) -> bool:
    return left is right or (left.dtype == right.dtype and torch.equal(bits(left), bits(right)))


def read(path: str | os.PathLike[str]) -> ExportedFile:
    """Raises `ProgramError` with the reason if the file is invalid."""
    try:
        # A topology can name a pipe, which would block.
        if os.path.exists(path) and not os.path.isfile(path):
            raise Malformed("it is not a regular file")
        with open(path, "rb") as file:
            return checked(path, *safetensors.read(file))
    except Malformed as error:
        raise ProgramError(f"{path} is not a valid model file: {error}") from None


def checked(path: str | os.PathLike[str], tensors: dict[str, torch.Tensor], metadata: dict[str, str]) -> ExportedFile:
    if "node" in metadata:
        raise Malformed("it is a file of one node; convert it with byzsgd export RUN FILE --node ID")
    version = metadata.pop("export_version", None)
    if version is None:
        raise Malformed("it has no export_version; write it with byzsgd export RUN FILE")
    if version != VERSION:
        raise Malformed(f"it has export_version {version!r:.200}; use the byzsgd that wrote it")
    seed = metadata.pop("seed", "")
    if not re.fullmatch("0|[1-9][0-9]{0,18}", seed) or int(seed) >= 2**63:
        raise invalid("seed")
    # Only `byzsgd verify` has the keys to check it.
    metadata.pop("certificate", None)
    if metadata.pop("format", "pt") != "pt":
        raise invalid("format")
    common = set(take("common", metadata, are_distinct_texts))
    added = set(take("added", metadata, are_distinct_texts))
    take("classes", metadata, are_distinct_texts)
    take("columns", metadata, lambda tables: isinstance(tables, list) and all(map(safetensors.are_texts, tables)))
    noted = {key: noted_samples(key, text) for key, text in metadata.items()}
    frozen = {key.removeprefix(FROZEN_PREFIX): noted[key] for key in noted if key.startswith(FROZEN_PREFIX)}
    local = {key.removeprefix(LOCAL_PREFIX) for key in noted if key.startswith(LOCAL_PREFIX)}
    if names := tensors.keys() - common - added:
        raise Malformed(f"it does not declare its tensor {min(names)!r:.200}")
    if names := (common | added) - tensors.keys():
        raise Malformed(f"it declares a tensor {min(names)!r:.200}, which it lacks")
    if names := common & {*added, *frozen, *local} or local & frozen.keys():
        raise Malformed(f"it gives the tensor {min(names)!r:.200} two roles")
    for name in common:
        if tensors[name].dtype != torch.float32:
            raise Malformed(f"its common tensor {name!r:.200} is not F32")
        if not np.isfinite(tensors[name].reshape(-1).numpy()).all():
            raise Malformed("not all of its numbers are finite")
    return ExportedFile(path, int(seed), tensors, frozen, local)


def invalid(key: str) -> Malformed:
    return Malformed(f"the entry {key!r:.200} of its metadata is missing, or is not one that byzsgd export writes")


def take(key: str, metadata: dict[str, str], is_valid: Callable[[Any], bool]) -> Any:
    """Removes a note that contains JSON, and returns its value."""
    try:
        value = safetensors.strict_json(metadata.pop(key, "").encode())
    except Malformed:
        raise invalid(key) from None
    if not is_valid(value):
        raise invalid(key)
    return value


def are_distinct_texts(value: Any) -> bool:
    return safetensors.are_texts(value) and len(set(value)) == len(value)


def noted_samples(key: str, text: str) -> NDArray[Any]:
    """The finite numbers in the note of a frozen or local tensor, such as `[0.5, -1e-05]`."""
    if not key.startswith((FROZEN_PREFIX, LOCAL_PREFIX)) or not re.fullmatch(r"\[[0-9.e+-]+(, [0-9.e+-]+)*\]", text):
        raise invalid(key)
    try:
        numbers = np.array([float(part) for part in text[1:-1].split(", ")])
    except ValueError:
        raise invalid(key) from None
    if not np.isfinite(numbers).all():
        raise invalid(key)
    return numbers
