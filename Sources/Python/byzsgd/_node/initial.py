"""The model with which a program starts. A node can ask for it at any time."""

from __future__ import annotations

import contextlib
import ctypes
import tempfile
from collections.abc import Mapping
from typing import IO, TYPE_CHECKING

import numpy as np

from .._errors import ProgramError

if TYPE_CHECKING:
    from numpy.typing import ArrayLike, NDArray


class InitialModel:
    """Arrays by name: in memory, or in a file if the node is short of memory."""

    def __init__(self, arrays: Mapping[str, ArrayLike]) -> None:
        self._arrays = [np.asarray(value) for value in arrays.values()]
        for (name, value), array in zip(arrays.items(), self._arrays):
            if array.dtype.kind in "OUS":
                raise ProgramError(
                    f"the parameter {name!r} must be an array of numbers, not an object of type {type(value).__name__}"
                    ': give nested parameters flat names, such as "layer.weight"'
                )
        self.shapes = {name: array.shape for name, array in zip(arrays, self._arrays)}
        self._file: IO[bytes] | None = None
        self._may_move = True

    def move_to(self, directory: str) -> None:
        """Moves the arrays to a file without a name in `directory`."""
        if not self._may_move:
            return
        self._may_move = False
        # If the disk is full, the arrays stay in memory, and the node reports it with its next vector.
        with contextlib.suppress(OSError), contextlib.ExitStack() as failure:
            file = failure.enter_context(tempfile.TemporaryFile(dir=directory))
            for array in self._arrays:
                file.write(np.ascontiguousarray(array, np.float32).data)
            file.flush()
            failure.pop_all()
            self._file = file
            self._arrays = []
            ctypes.CDLL(None).malloc_trim(0)

    def write(self, flat: NDArray[np.float32]) -> None:
        """Writes the elements of all arrays, one after the other."""
        if self._file:
            self._file.seek(0)
            self._file.readinto(flat.data)  # type: ignore[attr-defined]
        start = 0
        for array in self._arrays:
            flat[start : start + array.size] = array.reshape(-1)
            start += array.size
