"""A worker's share of data that can only be read in order."""

from __future__ import annotations

import itertools
import sys
from collections.abc import Iterable, Iterator, Sized
from typing import Any

from .._errors import ProgramError


def is_instance(value: object, module: str, name: str) -> bool:
    """Whether `value` has a class of a library. It cannot unless the program has imported the library."""
    return isinstance(value, getattr(sys.modules.get(module), name, ()))


def is_stream(data: object) -> bool:
    """Whether the examples of `data` have no indices."""
    is_unsized = isinstance(data, Iterable) and not isinstance(data, Sized)
    return is_unsized or is_instance(data, "torch.utils.data", "IterableDataset")


class Stream:
    """Every `count`-th example of an iterable, from example `index` on."""

    def __init__(self, dataset: Iterable[Any], index: int, count: int) -> None:
        self.dataset = dataset
        self.index = index
        self.count = count
        # The position in a generator, which cannot start again, and whether it has ended.
        self._rest: Iterator[Any] | None = None
        self._has_ended = False

    def __iter__(self) -> Iterator[Any]:
        if not isinstance(self.dataset, Iterator):
            yield from self._pass()
            return
        if self._has_ended:
            raise ProgramError(
                "the generator that worker.share got has ended, and cannot start again: pass an object whose __iter__ "
                "makes the generator, or call worker.share for each pass"
            )
        while True:
            try:
                yield next(self)
            except StopIteration:
                self._has_ended = True
                return

    def __next__(self) -> Any:
        self._rest = self._rest or self._pass()
        return next(self._rest)

    def _pass(self) -> Iterator[Any]:
        return itertools.islice(self.dataset, self.index, None, self.count)
