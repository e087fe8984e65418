"""Divides common data sets among workers, and converts data of various types."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any

import numpy as np

from .._errors import ProgramError
from .streams import is_instance, is_stream, stream_share

if TYPE_CHECKING:
    from numpy.typing import ArrayLike, NDArray


class Worker:
    """The worker whose gradients are requested.

    Attributes:
        index: The worker's number, from 0 to `count` - 1.
        count: The number of workers.
        seed: The run's seed.
        path: The worker's data directory.
        partition: The kind and the parameter of `data.partition` in the topology.
    """

    def __init__(
        self, index: int, count: int, seed: int, path: str, partition: tuple[str, float] = ("equal", 0)
    ) -> None:
        self.index = index
        self.count = count
        self.seed = seed
        self.path = path
        self.partition = partition
        # The number of the worker's examples by class, or in total if classes are unknown.
        self.examples: list[int] | None = None

    def share(self, data: Any, labels: ArrayLike | None = None) -> Any:
        """Returns this worker's share of `data`, for experiments in which all workers have the same files.

        Shares are disjoint and random, and `data.partition` in the topology determines their sizes. Of a stream, the
        workers get the examples in turn, so it must have the same order on all of them.

        Args:
            data: A tuple or dictionary of arrays, tensors or tables with a row for each example, a single one of these,
                an object with a length and examples by index, or a stream: an IterableDataset of PyTorch or Hugging
                Face, a generator, or another iterable without a length.
            labels: The class of each example, of shape (examples,). Partitions by class need it. By default, it is the
                last entry of a tuple.

        Returns:
            The worker's examples in the form of `data`, with arrays for tables. A DataLoader accepts the share of any
            stream.

        Raises:
            ProgramError: `data` is a DataLoader, its parts differ in length, or the partition needs `labels` or a
                length that is missing.
        """
        if hasattr(data, "batch_sampler"):
            raise ProgramError("worker.share takes a data set, not a DataLoader: make the DataLoader from its result")
        if is_stream(data):
            return self._share_stream(data)
        parts = columns(data, "worker.share")
        if parts is None and hasattr(data, "ndim"):
            parts = column(data, "worker.share")
        if labels is None and isinstance(parts, tuple):
            labels = parts[-1]
        count = len(data) if parts is None else rows(parts)
        mine = np.sort(shares(self.partition, count, labels, self.count, self.seed)[self.index])
        self.examples = [len(mine)]
        if self.partition[0] in ("dirichlet", "classes") and count:
            classes = np.asarray(labels)
            if classes.dtype.kind in "iu" and classes.min() >= 0 and classes.max() < 1000:
                self.examples = np.bincount(classes[mine], minlength=classes.max() + 1).tolist()
        if is_instance(data, "datasets", "Dataset"):
            # Trainer removes unused columns and groups by length only with this class.
            return data.select(mine)
        return Share(data, mine) if parts is None else each(parts, lambda part: part[mine])

    def _share_stream(self, data: Any) -> Any:
        kind = self.partition[0]
        if kind not in ("equal", "own"):
            raise ProgramError(
                f"data.partition '{kind}' needs the {'number' if kind == 'sizes' else 'classes'} of all examples, but "
                "worker.share got a stream: pass a data set with examples by index, or use the partition 'equal'"
            )
        return stream_share(data, 0, 1) if kind == "own" else stream_share(data, self.index, self.count)


def shares(
    partition: tuple[str, float], length: int, labels: ArrayLike | None, count: int, seed: int
) -> list[NDArray[Any]]:
    """The indices of the examples of each of `count` workers, by the rules of `data.partition`.

    `length` is the total number of examples.
    """
    (kind, value) = partition
    random = np.random.default_rng([seed, 0])
    order = random.permutation(length)
    if kind == "equal":
        return [order[index::count] for index in range(count)]
    if kind == "own":
        return [order] * count
    if kind == "sizes":
        result = cut(order, np.arange(1, count + 1) ** -float(value))
    else:
        classes = None if labels is None else np.asarray(labels)
        if classes is None or classes.shape != (length,):
            raise ProgramError(
                f"data.partition '{kind}' needs the class of each example: call worker.share(data, labels)"
            )
        if kind == "classes":
            parts = cut(order[np.argsort(classes[order], kind="stable")], np.ones(count * int(value)))
            deal = random.permutation(len(parts)).reshape(count, -1)
            result = [np.concatenate([parts[part] for part in mine]) for mine in deal]
        else:
            by_class = [
                cut(order[classes[order] == each], random.gamma(value, size=count) + 1e-300)
                for each in np.unique(classes)
            ]
            result = [np.concatenate(mine) for mine in zip(*by_class)]
    for index, mine in enumerate(result):
        richest = max(range(count), key=lambda other: len(result[other]))
        if len(mine) == 0 and len(result[richest]) > 1:
            result[index] = result[richest][-1:]
            result[richest] = result[richest][:-1]
    return result


def cut(order: NDArray[Any], weights: NDArray[Any]) -> list[NDArray[Any]]:
    """Divides `order` into parts with sizes in proportion to `weights`."""
    return np.split(order, (np.cumsum(weights)[:-1] / np.sum(weights) * len(order)).astype(int))


class Share:
    """A part of a data set."""

    def __init__(self, dataset: Any, indices: NDArray[Any]) -> None:
        self.dataset = dataset
        self.indices = indices

    def __len__(self) -> int:
        return len(self.indices)

    def __getitem__(self, index: int) -> Any:
        return self.dataset[int(self.indices[index])]


def columns(data: Any, origin: str) -> dict[str, Any] | tuple[Any, ...] | None:
    """The columns of a tuple or dictionary: arrays or tensors with a row for each example.

    None for a data set with examples by index.

    Rows are matched by position, not by a table's labels. `origin` is the name of the data in messages.
    """
    parts: dict[str, Any] | tuple[Any, ...]
    if isinstance(data, Mapping):
        parts = {str(name): column(part, f"{origin}: {name!r}") for name, part in data.items()}
    elif isinstance(data, tuple):
        parts = tuple(column(part, f"{origin}: part {number + 1}") for number, part in enumerate(data))
    else:
        return None
    if not parts:
        raise ProgramError(f"{origin} has no examples")
    lengths = [rows(part) for part in listing(parts)]
    if len(set(lengths)) > 1:
        raise ProgramError(
            f"{origin}: its parts have {', '.join(map(str, lengths[:-1]))} and {lengths[-1]} rows. Each part needs a "
            "row for each example"
        )
    return parts


def column(part: Any, name: str) -> Any:
    """Converts `part` to an array or tensor with a row for each example.

    Texts and lists of unequal length become an array of objects.
    """
    if hasattr(part, "to_numpy"):
        part = numbers(part, name)
    elif not hasattr(part, "shape"):
        part = listed(part, name)
    if len(part.shape) == 0:
        raise ProgramError(f"{name} must have a row for each example, but is a single value")
    if not isinstance(part, np.ndarray):
        return part
    kind = part.dtype
    # PyTorch does not accept these types.
    if kind.kind == "u" and kind.itemsize > 1:
        return part.astype(np.int64)
    if not kind.isnative or any(stride < 0 for stride in part.strides):
        return part.astype(kind.newbyteorder("="), order="C")
    return part


def numbers(table: Any, name: str) -> NDArray[Any]:
    """The content of a table or a column of pandas or Polars."""
    array = table.to_numpy()
    if array.dtype != object or array.ndim == 1 and all(isinstance(value, str) for value in array[:100]):
        return array
    try:
        # Columns of different types, such as the bools of pandas.get_dummies, or with missing values.
        return np.asarray(table.astype(float).to_numpy(), dtype=float)
    except (TypeError, ValueError):
        wrong = [
            str(each) for each in getattr(table, "columns", []) if np.asarray(table[each]).dtype.kind not in "biuf"
        ]
        raise ProgramError(
            f"{name} contains other values than numbers" + (f" in the columns {', '.join(wrong[:9])}" if wrong else "")
        ) from None


def listed(part: Any, name: str) -> NDArray[Any]:
    try:
        items = list(part)
    except TypeError:
        raise ProgramError(
            f"{name} must have a row for each example, but is an object of type {type(part).__name__}"
        ) from None
    try:
        array = np.asarray(items)
        if array.dtype != object:
            return array
    except (TypeError, ValueError, RuntimeError):
        pass
    array = np.empty(len(items), dtype=object)
    array[:] = items
    return array


def rows(parts: Any) -> int:
    """The number of rows in each column, or in a single array. A sparse matrix has no len()."""
    return int(listing(parts)[0].shape[0])


def listing(parts: Any) -> list[Any]:
    """The columns as a list."""
    return list(parts.values()) if isinstance(parts, dict) else list(parts) if isinstance(parts, tuple) else [parts]


def each(parts: Any, function: Callable[[Any], Any]) -> Any:
    """Applies a function to each column."""
    if isinstance(parts, dict):
        return {name: function(part) for name, part in parts.items()}
    return tuple(map(function, parts)) if isinstance(parts, tuple) else function(parts)
