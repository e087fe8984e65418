"""Models and gradients as arrays in the node's own memory."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from types import MappingProxyType
from typing import TYPE_CHECKING, Any

import numpy as np

from .._errors import ProgramError

if TYPE_CHECKING:
    from numpy.typing import ArrayLike, NDArray

# A NaN that no computation makes by itself. Sums with it keep its bits.
UNWRITTEN = 0x7FC0_B125


def read_only(array: NDArray[np.float32]) -> NDArray[np.float32]:
    """A view that cannot be written."""
    view = array.view()
    view.flags.writeable = False
    return view


class Gradient(Mapping[str, "NDArray[np.float32]"]):
    """Arrays by name that a program must write. Assigning to a name copies the value into its array."""

    def __init__(self, arrays: dict[str, NDArray[np.float32]]) -> None:
        self._arrays = arrays
        self._marked: dict[str, NDArray[np.uint32]] = {}

    def __getitem__(self, name: str) -> NDArray[np.float32]:
        return self._arrays[name]

    def __setitem__(self, name: str, value: ArrayLike) -> None:
        if name not in self._arrays:
            raise ProgramError(f"task.gradient has no array {name!r}, only {', '.join(list(self._arrays)[:9])}")
        if np.ndim(value) and np.shape(value) != self._arrays[name].shape:
            raise ProgramError(
                f"task.gradient[{name!r}] needs the shape {list(self._arrays[name].shape)}, not {list(np.shape(value))}"
            )
        self._arrays[name][...] = value

    def __iter__(self) -> Iterator[str]:
        return iter(self._arrays)

    def __len__(self) -> int:
        return len(self._arrays)

    def mark(self, is_thorough: bool) -> None:
        """Marks the first element of each array for `check`; with `is_thorough`, all elements."""
        for name, array in self._arrays.items():
            self._marked[name] = array.reshape(-1).view(np.uint32)[: None if is_thorough else 1]
            self._marked[name][...] = UNWRITTEN

    def check(self) -> None:
        """Raises an error if a marked element was not written. It would have a value of an earlier vector."""
        for name, marked in self._marked.items():
            if (marked == UNWRITTEN).any():
                raise ProgramError(
                    f"the program has not written all of task.gradient[{name!r}], which begins with arbitrary values: "
                    "assign the whole array, also where it is zero"
                )


class Vector:
    """The concatenated tensors of a model, in memory that is shared with the node."""

    def __init__(self, memory: Any, shapes: dict[str, tuple[int, ...]]) -> None:
        self.flat = np.frombuffer(memory, np.float32, sum(map(math.prod, shapes.values())))
        self.tensors = {}
        start = 0
        for name, shape in shapes.items():
            self.tensors[name] = self.flat[start : start + math.prod(shape)].reshape(shape)
            start += math.prod(shape)
        self.read_only = MappingProxyType({name: read_only(array) for name, array in self.tensors.items()})
        # Another library's views of this memory, cached by that library's code.
        self.views: list[Any] | None = None

    def copy(self) -> Vector:
        """The same values in this process's own memory."""
        return Vector(bytearray(self.flat), {name: array.shape for name, array in self.tensors.items()})
