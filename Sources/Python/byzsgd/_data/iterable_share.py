"""A worker's share of a stream, for a DataLoader."""

from __future__ import annotations

import itertools
from collections.abc import Iterator
from typing import Any

from torch.utils.data import IterableDataset, get_worker_info

from .streams import Stream


class IterableShare(Stream, IterableDataset):
    """A `Stream` as an IterableDataset."""

    dataset: Any

    def __len__(self) -> int:
        # A TypeError tells PyTorch, Lightning and Hugging Face that the length is unknown.
        return len(range(self.index, len(self.dataset), self.count))

    def __bool__(self) -> bool:
        return True

    def set_epoch(self, epoch: int) -> None:
        """Tells the data set the epoch, if its order depends on that."""
        if hasattr(self.dataset, "set_epoch"):
            self.dataset.set_epoch(epoch)

    def _pass(self) -> Iterator[Any]:
        process = get_worker_info()
        # An IterableDataset divides itself among the processes of a DataLoader. Other iterables know nothing of them.
        if process is None or isinstance(self.dataset, IterableDataset):
            return super()._pass()
        return itertools.islice(super()._pass(), process.id, None, process.num_workers)
