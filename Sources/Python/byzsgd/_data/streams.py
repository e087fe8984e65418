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


def stream_share(data: Any, index: int, count: int) -> Any:
    """Part `index` of `count` disjoint parts of a stream, which a DataLoader accepts."""
    if is_instance(data, "datasets", "IterableDataset"):
        from datasets.distributed import split_dataset_by_node

        # Trainer and Accelerate need this class, and it reads only the worker's files if their number permits that.
        return data if count == 1 else split_dataset_by_node(data, index, count)
    if "torch" not in sys.modules:
        return Stream(data, index, count)
    from .iterable_share import IterableShare

    is_whole = count == 1 and is_instance(data, "torch.utils.data", "IterableDataset")
    return data if is_whole else IterableShare(data, index, count)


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
