"""Batches of a program's examples."""

import math
import sys
import warnings
from collections.abc import Mapping

import numpy as np
import torch
from torch.utils.data import DataLoader, IterableDataset, Subset, TensorDataset, default_collate

from .._errors import ProgramError
from .._node.data import Share, columns, each, listing
from .._node.data import rows as count_rows
from .generators import seeded

# The number of skipped examples that are all listed in the log.
MAX_LISTED = 20


class Examples:
    """A program's data in batches.

    data     a Dataset, a DataLoader, or a tuple or dictionary of arrays, tensors, lists or tables with a row for each
             example
    origin   the name of the data in messages
    collate  a function that makes a batch from a list of examples; None for PyTorch's default
    """

    def __init__(self, data, origin, collate=None):
        self.origin, self.collate, self.loader, self.epoch = origin, collate, None, None
        # Rows that cannot be used, and the number of examples that were.
        self.skipped, self.used = set(), 0
        if isinstance(data, DataLoader):
            data = self.unpack(data)
        if hasattr(data, "to_numpy") or isinstance(data, (np.ndarray, torch.Tensor)):
            raise ProgramError(
                f"{origin} returned {describe(data)}. Examples need an input and a target: return (inputs, targets)"
            )
        if (
            isinstance(data, list)
            and len(data) == 2
            and self.collate is None
            and all(getattr(part, "shape", ()) for part in data)
        ):
            data = tuple(data)  # [inputs, targets], since a single example is never an array.
        parts = columns(data, origin)
        if parts is None:
            try:
                self.count = len(data)
            except TypeError:
                raise ProgramError(
                    f"{origin} must return examples with a length, such as (inputs, targets) or a Dataset, not "
                    f"{describe(data)}"
                ) from None
            self.data, self.is_whole = data, False
        else:
            if isinstance(parts, tuple) and len(parts) < 2:
                raise ProgramError(
                    f"{origin} returned one array. Examples need an input and a target: return (inputs, targets)"
                )
            self.count = count_rows(parts)
            # Texts and lists of unequal length must be collated one by one.
            self.is_whole = self.collate is None and not any(map(is_text, listing(parts)))
            self.data = each(parts, lambda part: part if is_text(part) or is_sparse(part) else tensor_of(part))
        if self.count == 0:
            raise ProgramError(f"{origin} returned no examples")
        # Whether batches need no check for infinite numbers and NaN. Large arrays may be on a disk.
        self.is_finite = self.is_whole and all(
            isinstance(part, torch.Tensor)
            and (not part.is_floating_point() or part.numel() <= 1 << 27 and math.isfinite(part.sum()))
            for part in listing(self.data)
        )

    def __len__(self):
        return self.count

    def unpack(self, loader):
        """Takes the settings of a DataLoader, and returns its data set.

        The loader is not iterated, because a restarted worker continues in the middle.
        """
        if isinstance(loader.dataset, IterableDataset) or loader.batch_sampler is None:
            raise ProgramError(
                f"{self.origin} returned a DataLoader "
                + ("of an IterableDataset" if isinstance(loader.dataset, IterableDataset) else "with batch_size=None")
                + ". Workers need access to examples by index: return a Dataset with a length, and set a batch size"
            )
        if loader.num_workers:
            log(
                f"{self.origin}: num_workers={loader.num_workers} has no effect, because this process loads the "
                "examples itself"
            )
        self.loader = loader
        self.collate = self.collate or (None if loader.collate_fn is default_collate else loader.collate_fn)
        return loader.dataset

    def order(self, seed, step):
        """The rows of the DataLoader's batch number `step` over all epochs; None without a DataLoader."""
        if self.loader is None:
            return None
        sampler = self.loader.batch_sampler
        try:
            epoch, index = divmod(step, len(sampler))
        except (TypeError, ZeroDivisionError):
            raise ProgramError(
                f"{self.origin}: the DataLoader's sampler must have a length, and at least one batch"
            ) from None
        seed = int(np.random.default_rng([*seed, epoch]).integers(2**63))
        if self.epoch is None or self.epoch[0] != (seed, epoch):
            for part in (sampler, self.loader.sampler):
                if hasattr(part, "set_epoch"):
                    part.set_epoch(epoch)
                if getattr(part, "generator", None) is not None:
                    part.generator.manual_seed(seed)
            self.epoch = (seed, epoch), seeded(seed, lambda: [list(batch) for batch in sampler])
        batches = self.epoch[1]
        return np.asarray(batches[index % len(batches)])

    def batches(self, size, seed):
        """The rows of all examples in batches of up to 2 `size`, or in those of the DataLoader.

        No batch has a single row, which a module might squeeze.
        """
        if self.loader is None:
            return np.array_split(np.arange(self.count), -(-self.count // (2 * size)))
        batches = [np.asarray(batch) for batch in seeded(seed, list, self.loader.batch_sampler)]
        if len(batches) > 1 and len(batches[-1]) == 1 < len(batches[0]):
            batches[-2:] = [np.concatenate(batches[-2:])]
        return batches

    def at(self, rows, replaces):
        """The batch of these rows, and the rows that are in it.

        With `replaces`, others replace skipped rows, because some layers depend on the batch size.
        """
        if self.skipped:
            rows = [row for row in map(int, rows) if replaces or row not in self.skipped]
            rows = [row for row in map(self.usable, rows) if row is not None]
        rows = np.asarray(rows, dtype=int)
        if len(rows) == 0:
            return None, rows
        data, indices = self.data, rows
        while type(data) in (Share, Subset):
            data, indices = data.dataset, np.asarray(data.indices)[indices]
        if self.is_whole or type(data) is TensorDataset and self.collate is None:
            # Selects all rows together where that is equivalent. A user's class may process single examples.
            self.used += len(rows)
            return each(data.tensors if type(data) is TensorDataset else data, lambda part: picked(part, indices)), rows
        read, readable = [], []
        for row, index in zip(rows, indices):
            try:
                read.append(
                    each(data, lambda part: part[int(index)]) if isinstance(data, (tuple, dict)) else data[int(index)]
                )
                readable.append(row)
                self.used += 1
            except Exception as error:
                self.skip(row, f"cannot be read ({type(error).__name__}: {error})", cause=error)
        if replaces and len(readable) < len(rows):
            return self.at(rows, replaces)
        return (self.collated(read) if read else None), np.asarray(readable, dtype=int)

    def usable(self, row):
        """The row, or the next one that is not skipped; None if all are."""
        if len(self.skipped) == self.count:
            return None
        while row in self.skipped:
            row = (row + 1) % self.count
        return row

    def compute(self, rows, function, is_good, replaces=False):
        """Calls `function` with the batch of these rows.

        Returns the number of rows in it and the result, or (0, None) for an empty batch.

        If `is_good` is false for the result, examples with infinite numbers or NaN are skipped, and the batch is
        repeated. So a model that can handle such numbers gets them.
        """
        batch, used = self.at(rows, replaces)
        if batch is None:
            return 0, None
        nonfinite = {} if self.is_finite else nonfinite_rows(batch, len(used))
        result = function(batch)
        if not nonfinite or is_good(result):
            return len(used), result
        for index, value in nonfinite.items():
            self.skip(used[index], f"holds {value}")
        return self.compute(rows, function, is_good, replaces)

    def collated(self, examples):
        if self.collate:
            return self.collate(examples)
        if not isinstance(examples[0], (tuple, list, dict)) and not hasattr(examples[0], "keys"):
            raise ProgramError(
                f"{self.origin}: an example must be (input, target) or a dictionary, not {describe(examples[0])}"
            )
        try:
            return default_collate(examples)
        except (RuntimeError, TypeError) as error:
            raise ProgramError(
                f"{self.origin}: its examples cannot be collated ({error}). Pass collate= to byzsgd.train, a function "
                "that makes a batch from a list of "
                "examples, as in a DataLoader"
            ) from None

    def skip(self, row, reason, cause=None):
        """Skips an example from now on. Raises `cause` if most examples fail, which has another reason."""
        self.skipped.add(int(row))
        count = len(self.skipped)
        # Later examples are logged when the number has doubled.
        if count <= MAX_LISTED or count & (count - 1) == 0:
            log(f"{self.origin}: skipping example {row}, which {reason} ({count} of {self.count} so far)")
        if cause and len(self.skipped) > self.used and len(self.skipped) >= min(10, self.count):
            raise cause


def all_finite(tensor):
    """Whether no element is infinite or NaN. A sum is quicker to compute, and nearly always enough."""
    tensor = torch.view_as_real(tensor) if tensor.is_complex() else tensor
    return math.isfinite(tensor.sum()) or bool(tensor.isfinite().all())


def nonfinite_rows(batch, count):
    """The positions in a batch of examples with an infinite number or NaN. The values describe the first one."""
    found = {}
    for number, tensor in enumerate(tensors_in(batch)):
        if not tensor.dim() or len(tensor) != count or not tensor.is_floating_point() or all_finite(tensor):
            continue
        for index in (~tensor.isfinite()).reshape(count, -1).any(1).nonzero()[:, 0].tolist():
            where = (~tensor[index].isfinite()).nonzero()[0].tolist()
            found.setdefault(
                index, f"{float(tensor[index][tuple(where)])} in part {number + 1}" + (f" at {where}" if where else "")
            )
    return found


def each_tensor(value, function, whole=lambda value: value):
    """Applies `function` to all tensors in a tuple, list, dictionary or tensor.

    Applies `whole` to other objects with a method `to`, such as packed sequences.
    """
    if isinstance(value, torch.Tensor):
        return function(value)
    if hasattr(value, "to"):
        return whole(value)
    if isinstance(value, Mapping):
        return {name: each_tensor(part, function, whole) for name, part in value.items()}
    if isinstance(value, (tuple, list)):
        parts = [each_tensor(part, function, whole) for part in value]
        return type(value)(*parts) if hasattr(value, "_fields") else type(value)(parts)
    return value


def tensors_in(value):
    """All tensors in a tuple, list, dictionary or tensor."""
    if isinstance(value, torch.Tensor):
        return [value]
    parts = value.values() if isinstance(value, Mapping) else value if isinstance(value, (tuple, list)) else ()
    return [tensor for part in parts for tensor in tensors_in(part)]


def is_text(part):
    return isinstance(part, np.ndarray) and part.dtype.kind in "OUS"


def is_sparse(part):
    return hasattr(part, "toarray")


def tensor_of(array):
    with warnings.catch_warnings():
        # pandas returns read-only arrays, which are never written to here.
        warnings.filterwarnings("ignore", message="The given NumPy array is not writ")
        return torch.as_tensor(array)


def picked(part, rows):
    return torch.as_tensor(part[rows].toarray()) if is_sparse(part) else part[torch.from_numpy(rows)]


def log(message):
    print(message, file=sys.stderr, flush=True)


def describe(value):
    if isinstance(value, torch.Tensor):
        return f"a tensor of shape {list(value.shape)}"
    return f"an object of type {type(value).__name__}"
