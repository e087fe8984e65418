"""What a rule keeps of its senders between calls of `aggregate`. Only the library can read it."""

from __future__ import annotations

import ctypes
import itertools
from collections.abc import Hashable, Iterable
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

if TYPE_CHECKING:
    from .vectors import Floats

_KEEP = ctypes.CFUNCTYPE(None, ctypes.c_ssize_t, ctypes.POINTER(ctypes.c_float), ctypes.c_ssize_t)


class _Record(NamedTuple):
    """A value of the user's dictionary."""

    # Stands for the sender's name in the library.
    number: int
    dimension: int
    # Whether the sender took part in the last round. The next one judges its vector, also in its absence.
    is_recent: bool
    elements: Floats


class _CallerMemory(ctypes.Structure):
    """`CallerMemory` of ByzCAPI."""

    _fields_ = (
        ("senders", ctypes.c_void_p),
        ("momentum", ctypes.c_double),
        ("count", ctypes.c_ssize_t),
        ("owners", ctypes.c_void_p),
        ("records", ctypes.c_void_p),
        ("lengths", ctypes.c_void_p),
        ("keep", _KEEP),
    )


class RuleMemory:
    """The user's dictionary during one call. It changes only in `commit`."""

    def __init__(
        self, memory: dict[Any, Any], senders: Iterable[Hashable] | None, count: int, dimension: int, momentum: float
    ) -> None:
        if not isinstance(memory, dict):
            raise ValueError(f"memory must be a dictionary, which is empty at first, not {type(memory).__name__}")
        names = list(range(count) if senders is None else senders)
        present = set(names)
        if len(names) != count or len(present) != count:
            raise ValueError(f"senders must have another name for each of the {count} vectors, not {names!r}")
        for name, record in memory.items():
            if not (isinstance(record, _Record) and record.dimension == dimension):
                raise ValueError(f"memory[{name!r}] is not from vectors of this size; start another model with {{}}")
        given = {name: record for name, record in memory.items() if record.is_recent or name in present}
        unused = itertools.count(1 + max((record.number for record in memory.values()), default=-1))
        self._numbers = {name: record.number for name, record in given.items()}
        self._numbers.update((name, next(unused)) for name in names if name not in given)
        self._memory = memory
        self._present = present
        self._dimension = dimension
        # The closure must not refer to this object, or its vectors would live until the collector runs.
        written: dict[int, Floats] = {}
        self._written = written

        def keep(number: int, elements: Any, length: int) -> None:
            written[number] = np.ctypeslib.as_array(elements, (length,)).copy()

        # The structure has only the addresses of these.
        self._columns = [
            np.array(column, np.intp)
            for column in (
                [self._numbers[name] for name in names],
                [record.number for record in given.values()],
                [record.elements.ctypes.data for record in given.values()],
                [record.elements.size for record in given.values()],
            )
        ]
        numbers, *records = (column.ctypes.data for column in self._columns)
        self.pointer = ctypes.pointer(_CallerMemory(numbers, momentum, len(given), *records, _KEEP(keep)))

    def commit(self) -> None:
        """Puts the library's new records into the dictionary."""
        for name, number in self._numbers.items():
            if number in self._written:
                self._memory[name] = _Record(number, self._dimension, name in self._present, self._written[number])
