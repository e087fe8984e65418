"""The arrays of an app's messages as parts of a node's vector."""

from __future__ import annotations

import copy
import io
import math
from collections.abc import Mapping
from fnmatch import fnmatchcase
from typing import Any

import numpy as np
from flwr.app import Array, ArrayRecord, RecordDict
from numpy.lib import format as npy
from numpy.typing import NDArray

from .._data.names import Names
from .._errors import ProgramError, UnsupportedError, some, warn
from .._node.arrays import Vector
from .._node.messages import Description
from .._roles import COUNTER, STATISTIC, TRAINED, are_positions, assigned, possible_statistics

Arrays = dict[str, NDArray[Any]]

# The rules without a defence. With them, servers average statistics like all other arrays.
AVERAGES = "average", "fedavg"
# Flower's name for the format of `np.save`.
NPY = "numpy.ndarray"


def view_of(array: Array) -> NDArray[Any]:
    """As `array.numpy()`, but read-only and without a copy."""
    file = io.BytesIO(array.data)
    if array.stype != NPY or npy.read_magic(file) != (1, 0):
        return array.numpy()
    shape, is_fortran, dtype = npy.read_array_header_1_0(file)
    flat = np.frombuffer(array.data, dtype, math.prod(shape), file.tell())
    return flat.reshape(shape, order="F" if is_fortran else "C")


def serialized(values: NDArray[Any]) -> Array:
    """As `Array(values)`, with one copy instead of two."""
    values = np.asarray(values, order="C")
    npy.write_array_header_1_0(header := io.BytesIO(), npy.header_data_from_array_1_0(values))
    return Array(str(values.dtype), values.shape, NPY, b"".join([header.getvalue(), values.ravel().data]))


def arrays_in(record: ArrayRecord) -> Arrays:
    try:
        return {name: view_of(array) for name, array in record.items()}
    except (EOFError, TypeError, ValueError):
        raise UnsupportedError(
            "the app sends bytes or objects, or no model at all, but servers can combine only arrays of numbers: make "
            "them with Array(ndarray) or ndarrays_to_parameters, without compression or encryption"
        ) from None


def record_of(arrays: Arrays) -> ArrayRecord:
    return ArrayRecord({name: serialized(array) for name, array in arrays.items()})


def only_arrays(content: RecordDict, sender: str) -> Arrays:
    """The arrays in a message. `sender` is the part of the app that has made it."""
    records = list(content.array_records.values())
    if len(records) != 1:
        raise UnsupportedError(
            f"a message of the {sender} has {len(records)} ArrayRecords, but sites exchange exactly one, the model"
        )
    return arrays_in(records[0])


def with_arrays(content: RecordDict, arrays: Arrays) -> RecordDict:
    """A copy of the content of a message, whose only ArrayRecord has these arrays."""
    return RecordDict(
        {
            key: record_of(arrays) if key in content.array_records else copy.deepcopy(record)
            for key, record in content.items()
        }
    )


class Layout:
    """The names, shapes, types and roles of an app's arrays, which its first message decides.

    Args:
        initial: The arrays of that message.
        patterns: The roles that the topology names, by patterns of names. The last one that matches counts.
        rule: The name of the run's aggregation rule.
    """

    def __init__(self, initial: Arrays, patterns: Mapping[str, str], rule: str) -> None:
        for name, array in initial.items():
            if array.dtype.kind not in "biuf" or not np.isfinite(array).all():
                raise UnsupportedError(f"the initial array {name!r} must have finite real numbers: keep it out of them")
            if array.dtype.kind != "f" and (array.astype(np.float32) != array).any():
                raise UnsupportedError(f"the array {name!r} has integers that do not fit the 32-bit floats of a run")
        self._shapes = {name: array.shape for name, array in initial.items()}
        self._types = {name: array.dtype for name, array in initial.items()}
        # A vector has no empty parts.
        roles = {name: role for name, role in roles_of(initial, patterns, rule).items() if initial[name].size}
        self.trained = [name for name, role in roles.items() if role == TRAINED]
        self._measured = [name for name, role in roles.items() if role != TRAINED]
        self.statistics = [name for name, role in roles.items() if role == STATISTIC]
        if not any(initial[name].dtype.kind == "f" for name in self.trained):
            raise UnsupportedError(
                "the app must begin with a model of floating-point arrays that can be averaged, which trees and "
                "an empty ArrayRecord are not"
            )

    def description(self, initial: Arrays) -> Description:
        return Description(
            {name: initial[name] for name in self.trained},
            {name: initial[name] for name in self._measured},
            "own loop",
            Names(),
            has_own_optimizer=True,
            has_own_loop=True,
            may_test=False,
        )

    def check(self, arrays: Arrays, sender: str) -> None:
        """Refuses arrays with other names or shapes. `sender` is the part of the app that has made them."""
        if missing := [name for name in self._shapes if name not in arrays]:
            difference = f"has left out the arrays {some(missing)}"
            advice = "If they are frozen, remove them from the initial arrays"
        elif added := [name for name in arrays if name not in self._shapes]:
            difference = f"has added the arrays {some(added)}"
            advice = "If they are a fixed part of the model, add them to the initial arrays"
        elif changed := next((name for name in arrays if arrays[name].shape != self._shapes[name]), None):
            shapes = f"from {list(self._shapes[changed])} to {list(arrays[changed].shape)}"
            difference = f"has changed the shape of the array {changed!r} {shapes}"
            advice = "If every trained model has that shape, give it to the initial one"
        else:
            return
        raise UnsupportedError(
            f"the app's {sender} {difference}, but all rounds need the same arrays. {advice}. For other causes, see "
            "Documentation/flower.md#arrays-that-change"
        )

    def check_integers(self, trained: Arrays) -> None:
        """Refuses fractions in arrays that began as integers, since `read` would round them."""
        for name, array in trained.items():
            if self._types[name].kind != "f" and array.dtype.kind == "f" and (array % 1 > 0).any():
                raise UnsupportedError(f"the initial array {name!r} has integers, but is trained: begin with floats")

    def check_precision(self, common: Arrays, own: Arrays, is_dry_run: bool) -> None:
        """Refuses 64-bit arrays whose change from `common` to `own` would be rounded away in part.

        In a run, it only warns, since attackers can cause large values.
        """
        for name in self.trained:
            if own[name].dtype == np.float64 and is_rounded_away(own[name], common[name] - own[name]):
                problem = (
                    f"a run has 32-bit floats, which round away a part of the changes of the 64-bit array {name!r}: "
                    "scale the data so that its values are smaller"
                )
                if is_dry_run:
                    raise UnsupportedError(problem)
                warn(problem)

    def read(self, vector: Vector) -> Arrays:
        """Copies the arrays out of a vector, in the app's order and types."""
        arrays = {}
        for name, dtype in self._types.items():
            values = vector.tensors[name] if name in vector.tensors else np.zeros(self._shapes[name])
            arrays[name] = np.array(values if dtype.kind == "f" else np.rint(values), dtype)
        return arrays

    def write_change(self, common: Arrays, own: Arrays, result: Vector) -> None:
        """Writes what a worker sends after it has trained from `common` to `own`."""
        for name in self.trained:
            precision = np.result_type(common[name], own[name], np.float32)
            np.subtract(common[name], own[name], out=result.tensors[name], dtype=precision)
        for name in self._measured:
            result.tensors[name][...] = own[name]

    def are_equal(self, first: Arrays, second: Arrays, roundings: int) -> bool:
        """Whether two models differ by no more than so many rounding errors."""
        for name, dtype in self._types.items():
            # The legacy FedAvg turns integers into 0.
            if dtype.kind != "f":
                continue
            precision = np.finfo(np.float16 if dtype == np.float16 else np.float32)
            bounds = {"rtol": roundings * float(precision.eps), "atol": roundings * float(precision.tiny)}
            differ = first[name] != second[name]
            if differ.any() and not np.allclose(first[name][differ], second[name][differ], equal_nan=True, **bounds):
                return False
        return True


def is_rounded_away(values: NDArray[Any], changes: NDArray[Any]) -> bool:
    """Whether 32 bits lose more than 1 % of the change of some value, and more than 1e-5."""
    return bool((np.abs(values - values.astype(np.float32)) > np.maximum(0.01 * np.abs(changes), 1e-5)).any())


def roles_of(arrays: Arrays, patterns: Mapping[str, str], rule: str | None = None) -> dict[str, str]:
    """The role of each array: the one that the topology names, or else the one that follows from its name and type."""
    roles = assigned({name: array.dtype.kind != "f" for name, array in arrays.items()}, None)
    normalisations = batch_normalisations(arrays)
    roles.update((name, STATISTIC) for layer in normalisations for name in layer[2:])
    # Only its own name takes the median from a statistic, unless the rule has no defence anyway.
    known = {name for name, role in roles.items() if role == STATISTIC and rule != "average"}
    for pattern, role in patterns.items():
        if role not in (TRAINED, STATISTIC, COUNTER):
            raise ProgramError(f"roles: {pattern} must be {TRAINED}, {STATISTIC} or {COUNTER}, not {role!r}")
        names = [name for name in arrays if name == pattern or fnmatchcase(name, pattern)]
        if not names:
            raise ProgramError(f"roles: no array is called {pattern!r}; the app has {some(list(arrays))}")
        roles.update((name, role) for name in names if name == pattern or name not in known)
    explained = {name for layer in normalisations for name in layer}
    suspects = possible_statistics(arrays)
    undecided = [name for pair in zip(suspects[::2], suspects[1::2]) if pair[1] not in explained for name in pair]
    if undecided and not patterns and rule not in AVERAGES:
        line = ", ".join(f"{name}: {STATISTIC}" for name in dict.fromkeys(undecided))
        raise ProgramError(
            f"the arrays have no names, and {some(undecided)} may be means and variances of a normalisation, which an "
            f"attacker can ruin unless they get medians. If there are none, set model.roles to {{'*': {TRAINED}}}. "
            f"Otherwise add this line to the topology's model: roles: {{{line}}}"
        )
    return roles


def batch_normalisations(arrays: Arrays) -> list[list[str]]:
    """The positions of the scale, offset, mean and variance of each batch normalisation that can be recognised.

    An untrained one has known values. In PyTorch, a counter follows also a trained one.
    """
    names = list(arrays) if are_positions(arrays) else []
    values = list(arrays.values())

    def begins_layer(start: int) -> bool:
        layer = values[start : start + 4]
        if any(array.shape != (layer[0].size,) for array in layer):
            return False
        has_counter = any(array.shape == () and array.dtype.kind == "i" for array in values[start + 4 : start + 5])
        return has_counter or all((array == value).all() for array, value in zip(layer, (1, 0, 0, 1)))

    return [names[start : start + 4] for start in range(len(names) - 3) if begins_layer(start)]
