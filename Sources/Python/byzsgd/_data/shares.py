"""Divides common data sets among workers."""

from __future__ import annotations

import sys
import zlib
from typing import TYPE_CHECKING, Any

import numpy as np

from .._errors import ProgramError
from .._node.inputs import NodeWithData
from .columns import column, columns, each, rows, take
from .streams import Stream, is_instance, is_stream

if TYPE_CHECKING:
    from numpy.typing import ArrayLike, NDArray

# The kind of partition with which every worker gets the public examples. Its parameter is their number.
PUBLIC = "public"


class Worker(NodeWithData):
    """Tells your program which worker it serves, and where that worker's data are.

    The functions `data` and `validate` of `byzsgd.train` get one. In a script, it is `run.worker`.

    Attributes:
        index: The number in the worker's id, from 0 to `count` - 1. It stays the same when other members leave.
        count: The highest index plus one. That is the number of workers, unless their ids have gaps.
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
        self._path = path
        self.partition = partition
        # The number of the worker's examples by class, or in total if classes are unknown.
        self.examples: list[int] | None = None
        # A checksum of the rows in each share, by which a resumed worker notices that it has others.
        self.shares: set[int] = set()
        # False once a script has begun its epochs, each of which may have other data.
        self.remembers_shares = True
        # Whether `share` refuses to guess that rows are independent. A run that has begun keeps its random shares.
        self.needs_contiguous = True

    def share(
        self, data: Any, labels: ArrayLike | None = None, *, contiguous: bool | None = None, among: int | None = None
    ) -> Any:
        """Returns this worker's share of `data`, for experiments in which all workers have the same files.

        Shares are disjoint, and `data.partition` in the topology determines their sizes. They are random unless you ask
        for contiguous ones. Of a stream, the workers get the examples in turn, so it must have the same order on all of
        them. A run cannot be resumed if its workers would get other rows than before, as after you have added rows.

        Args:
            data: A tuple or dictionary of arrays, tensors or tables with a row for each example, a single one of these,
                an object with a length and examples by index, or a stream: an IterableDataset of PyTorch or Hugging
                Face, a generator, or another iterable without a length.
            labels: The class of each example, of shape (examples,). Partitions by class need it. By default, it is the
                last entry of a tuple.
            contiguous: True if the rows form a sequence, such as the tokens of a text or a time series. Each worker
                then gets one unbroken part. False if they are independent examples. The default is like False. You
                must choose if `data` may be a sequence: a text, a list of numbers, or a single array or table of up to
                two dimensions, without `labels`.
            among: The number of shares, by default `count`. With a fixed number, workers keep their rows when members
                join or leave. Shares without a worker are not used.

        Returns:
            The worker's examples in the form of `data`, with arrays for tables. A DataLoader accepts the share of any
            stream.

        Raises:
            ProgramError: `data` is a DataLoader, its parts differ in length, or the partition needs `labels` or a
                length that is missing. Or `contiguous` is missing, set for a stream, or set with a partition by class.

        Examples:
            ```python
            def data(worker):
                inputs, targets = torch.load(f"{worker.path}/train.pt")
                return worker.share((inputs, targets))
            ```
        """
        if hasattr(data, "batch_sampler"):
            raise ProgramError("worker.share takes a data set, not a DataLoader: make the DataLoader from its result")
        among = self.count if among is None else among
        if among < self.count:
            raise ProgramError(f"worker.share got among={among}, but the workers' ids need {self.count} shares")
        if is_stream(data):
            if contiguous:
                raise ProgramError("contiguous=True needs the length of the data, but worker.share got a stream")
            return self._share_stream(data, among)
        parts = columns(data, "worker.share")
        if parts is None and hasattr(data, "ndim"):
            parts = column(data, "worker.share")
        if labels is None and isinstance(parts, tuple):
            labels = parts[-1]
        count = len(data) if parts is None else rows(parts)
        is_undeclared = contiguous is None and labels is None and self.needs_contiguous
        if is_undeclared and count and self.partition[0] != "own" and may_be_sequence(data):
            raise ProgramError(
                "worker.share got rows without targets, which a random share would tear apart if they form a sequence: "
                "pass contiguous=True for a text or a time series, and contiguous=False for independent examples"
            )
        mine = np.sort(shares(self.partition, count, labels, among, self.seed, bool(contiguous))[self.index])
        if len(mine) < count and self.remembers_shares:
            self.shares.add(zlib.crc32(mine.astype("<i8").tobytes()))
        self.examples = [len(mine)]
        if self.partition[0] in ("dirichlet", "classes") and count:
            classes = np.asarray(labels)
            if classes.dtype.kind in "iu" and classes.min() >= 0 and classes.max() < 1000:
                self.examples = np.bincount(classes[mine], minlength=classes.max() + 1).tolist()
        if is_instance(data, "datasets", "Dataset"):
            # Trainer removes unused columns and groups by length only with this class.
            return data.select(mine)
        if contiguous and isinstance(data, (str, bytes, list)):
            # Programs slice a sequence, which a `Share` does not permit.
            return data[mine[0] : mine[-1] + 1] if len(mine) else data[:0]
        return Share(data, mine) if parts is None else each(parts, lambda part: take(part, mine))

    def _share_stream(self, data: Any, among: int) -> Any:
        kind = self.partition[0]
        if kind not in ("equal", "own"):
            raise ProgramError(
                f"data.partition '{kind}' needs the {'number' if kind == 'sizes' else 'classes'} of all examples, but "
                "worker.share got a stream: pass a data set with examples by index, or use the partition 'equal'"
            )
        return stream_share(data, 0, 1) if kind == "own" else stream_share(data, self.index, among)


def may_be_sequence(data: Any) -> bool:
    """Whether `data`, which is not empty, has the form of a text or a time series."""
    if isinstance(data, list):
        return isinstance(data[0], (int, float, np.number))
    return isinstance(data, (str, bytes)) or getattr(data, "ndim", None) in (1, 2)


def shares(
    partition: tuple[str, float], length: int, labels: ArrayLike | None, count: int, seed: int, contiguous: bool = False
) -> list[NDArray[Any]]:
    """The indices of the examples of each of `count` workers, by the rules of `data.partition`.

    `length` is the total number of examples.
    """
    (kind, value) = partition
    random = np.random.default_rng([seed, 0])
    order = np.arange(length) if contiguous else random.permutation(length)
    if kind == "equal":
        return np.array_split(order, count) if contiguous else [order[index::count] for index in range(count)]
    if kind == "own":
        return [order] * count
    if kind == "sizes":
        result = cut(order, np.arange(1, count + 1) ** -float(value))
    else:
        classes = None if labels is None else np.asarray(labels)
        field = "training.public_examples" if kind == PUBLIC else f"data.partition '{kind}'"
        if contiguous:
            raise ProgramError(f"{field} selects rows by their class, but worker.share got contiguous=True")
        if classes is None or classes.shape != (length,):
            raise ProgramError(f"{field} needs the class of each example: call worker.share(data, labels)")
        if kind == PUBLIC:
            return [public_sample(classes, int(value), seed)] * count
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


def public_sample(labels: NDArray[Any], count: int, seed: int) -> NDArray[Any]:
    """The indices of `count` random examples, which take the classes in turn for as long as these have examples."""
    classes = np.unique(labels)
    if not len(classes) <= count <= len(labels):
        raise ProgramError(
            f"training.public_examples is {count}, but must be from the number of classes, {len(classes)}, to that of "
            f"the training examples, {len(labels)}"
        )
    order = np.random.default_rng([seed, 3]).permutation(len(labels))
    turns = np.full(len(labels), len(labels))
    for label in classes:
        members = order[labels[order] == label]
        turns[members] = np.arange(len(members))
    return np.argsort(turns, kind="stable")[:count]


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
