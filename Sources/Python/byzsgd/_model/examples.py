"""Batches of a program's examples."""

from __future__ import annotations

import math
import time
import warnings
from collections.abc import Callable, Mapping
from typing import Any, Union

import numpy as np
import torch
from numpy.typing import NDArray
from torch.utils.data import DataLoader, IterableDataset, Subset, TensorDataset, default_collate

from .._data.alignment import Alignment
from .._data.columns import columns, each, is_text, listing
from .._data.columns import rows as count_rows
from .._data.names import Names
from .._data.shares import Share
from .._data.streams import is_stream
from .._errors import USE_JOIN, NoExamples, ProgramError, annotate, log
from .generators import seeded
from .tensors import all_finite, concatenated, describe, is_batch_object, outline, tensors_in

# Indices of examples.
Rows = Union[list[int], NDArray[Any]]

# The number of skipped examples up to which each one is logged.
MAX_LISTED = 20
# The maximum fraction of unusable examples. Skipping more would train the model on a different distribution.
MAX_SKIPPED = 0.1
# The maximum number of examples tried for one position in a batch: the original, then replacements.
MAX_TRIES = 16
# The backoff in seconds between retries while no example can be read.
PAUSES = 0.1, 0.4, 1.5, 3, 5, 10, 10, 30, 30, 30


class Examples:
    """A program's data in batches.

    data     a Dataset, a DataLoader, or a tuple or dictionary of arrays, tensors, lists or tables with a row for each
             example
    origin   the name of the data in messages
    collate  a function that makes a batch from a list of examples; None for PyTorch's default
    alignment  maps the data's column and class names to those of the run; by default, the data keep their own
    """

    def __init__(
        self,
        data: Any,
        origin: str,
        collate: Callable[[list[Any]], Any] | None = None,
        alignment: Alignment | None = None,
    ) -> None:
        self.alignment = alignment or Alignment(origin, Names(), None)
        self.origin = origin
        self.collate = collate
        self.collate_name = "collate=" if collate else "the collate_fn of the DataLoader"
        self.loader: DataLoader | None = None
        self.epoch: tuple[tuple[int, int], list[list[int]]] | None = None
        # The rows that were unusable when last sampled, and how often a row has been added to this set.
        self.skipped: set[int] = set()
        self.skips = 0
        # Whether any example has been read, and whether the model has handled one with non-finite values.
        self.was_readable = False
        self.handles_nonfinite = False
        self.is_screened = False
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
                    f"{describe(data)}" + (f". For a stream, {USE_JOIN}" if is_stream(data) else "")
                ) from None
            self.alignment.check_dataset(data)
            self.data = data
            self.is_whole = False
        else:
            if isinstance(parts, tuple) and len(parts) < 2:
                raise ProgramError(
                    f"{origin} returned one array. Examples need an input and a target: return (inputs, targets)"
                )
            parts = self.alignment.tables(parts, has_collate=self.collate is not None)
            self.count = count_rows(parts)
            # Texts and lists of unequal length must be collated one by one.
            self.is_whole = self.collate is None and not any(map(is_text, listing(parts)))
            self.data = each(parts, lambda part: part if is_text(part) or is_sparse(part) else tensor_of(part))
        if self.count == 0:
            raise NoExamples(f"{origin} returned no examples")
        # Whether all data are known to be finite. Large arrays are not scanned, since they may be memory-mapped.
        self.is_finite = self.is_whole and all(
            isinstance(part, torch.Tensor)
            and (not part.is_floating_point() or part.numel() <= 1 << 27 and math.isfinite(part.sum()))
            for part in listing(self.data)
        )
        # The run's public examples. Their rows follow those of the data, and `len` does not count them.
        self.public: Examples | None = None

    def __len__(self) -> int:
        return self.count

    def unpack(self, loader: DataLoader) -> Any:
        """Takes the settings of a DataLoader, and returns its data set.

        The loader is not iterated, because a restarted worker must continue in the middle of an epoch.
        """
        if isinstance(loader.dataset, IterableDataset) or loader.batch_sampler is None:
            raise ProgramError(
                f"{self.origin} returned a DataLoader "
                + ("of an IterableDataset" if isinstance(loader.dataset, IterableDataset) else "with batch_size=None")
                + ". Workers need access to examples by index: return a Dataset with a length, and set a batch size"
                + f". Otherwise, {USE_JOIN}"
            )
        if loader.num_workers:
            log(
                f"{self.origin}: num_workers={loader.num_workers} has no effect, because this process loads the "
                "examples itself"
            )
        self.loader = loader
        self.collate = self.collate or (None if loader.collate_fn is default_collate else loader.collate_fn)
        return loader.dataset

    def order(self, key: list[int], step: int) -> NDArray[Any] | None:
        """The rows of the DataLoader's batch number `step` (counted across epochs); None without a DataLoader."""
        if self.loader is None:
            return None
        sampler = self.loader.batch_sampler
        try:
            epoch, index = divmod(step, len(sampler))
        except (TypeError, ZeroDivisionError):
            raise ProgramError(
                f"{self.origin}: the DataLoader's sampler must have a length, and at least one batch. For a sampler "
                f"without a length, {USE_JOIN}"
            ) from None
        seed = int(np.random.default_rng([*key, epoch]).integers(2**63))
        if self.epoch is None or self.epoch[0] != (seed, epoch):
            for part in (sampler, self.loader.sampler):
                if hasattr(part, "set_epoch"):
                    part.set_epoch(epoch)
                if getattr(part, "generator", None) is not None:
                    part.generator.manual_seed(seed)
            self.epoch = (seed, epoch), seeded(seed, lambda: [list(batch) for batch in sampler])
        batches = self.epoch[1]
        return np.asarray(batches[index % len(batches)])

    def batches(self, size: int, seed: int) -> list[NDArray[Any]]:
        """The rows of all examples in batches of up to `2 * size`, or in those of the DataLoader.

        No batch has a single row, which a module might squeeze.
        """
        if self.loader is None:
            return np.array_split(np.arange(self.count), -(-self.count // (2 * size)))
        batches = [np.asarray(batch) for batch in seeded(seed, list, self.loader.batch_sampler)]
        if len(batches) > 1 and len(batches[-1]) == 1 < len(batches[0]):
            batches[-2:] = [np.concatenate(batches[-2:])]
        return batches

    @property
    def has_columns(self) -> bool:
        """Whether indexing all rows of a batch at once is equivalent. A user's Dataset may transform each example."""
        is_plain = type(self.unwrapped([])[0]) is TensorDataset
        return self.is_whole or is_plain and self.collate is None and not self.alignment.found.classes

    def at(self, rows: Rows, replaces: bool, column: Callable[[Any], Any] | None = None) -> tuple[Any, NDArray[Any]]:
        """The batch of these rows, and the rows that are in it; None for an empty batch.

        With `replaces`, unreadable rows are replaced instead of dropped, because some layers depend on the batch size.
        If the data are columns, `column` may choose the only one that is needed.
        """
        rows = np.asarray(rows, dtype=int)
        if self.alignment.excluded:
            rows = rows[[row not in self.alignment.excluded for row in rows.tolist()]]
        if len(rows) == 0:
            return None, rows
        if self.public and rows.max() >= self.count:
            return self.with_public(self.public, rows, replaces)
        if self.has_columns:
            data, indices = self.unwrapped(rows)
            parts = data.tensors if type(data) is TensorDataset else data
            return each((column(parts),) if column else parts, lambda part: picked(part, indices)), rows
        examples, used = self.singles(rows, replaces)
        return (self.collated(examples) if examples else None), used

    def with_public(self, public: Examples, rows: NDArray[Any], replaces: bool) -> tuple[Any, NDArray[Any]]:
        """Like `at`, for rows that include public examples. These come last in the batch."""
        fetch = Examples.singles if self.collate else Examples.at
        own, own_rows = fetch(self, rows[rows < self.count], replaces)
        added, added_rows = fetch(public, rows[rows >= self.count] - self.count, replaces)
        rows = np.concatenate([own_rows, added_rows + self.count])
        if self.collate:
            return (self.collated(own + added) if len(rows) else None), rows
        if own is None or added is None:
            return (added if own is None else own), rows
        try:
            return concatenated(own, added), rows
        except (RuntimeError, TypeError):
            raise ProgramError(
                f"the examples of {public.origin} must have the form of those of {self.origin}, but their batches are "
                f"{outline(added)} and {outline(own)}"
            ) from None

    def singles(self, rows: NDArray[Any], replaces: bool) -> tuple[list[Any], NDArray[Any]]:
        """Like `at`, but returns a list of examples."""
        examples = []
        used = []
        for row in rows.tolist():
            found, example = self.read(row)
            example = self.alignment.example(example)
            if example is None and self.alignment.is_private:
                continue
            if found == row or replaces:
                examples.append(example)
                used.append(found)
        return examples, np.asarray(used, dtype=int)

    def unwrapped(self, rows: Rows) -> tuple[Any, NDArray[Any]]:
        """The data set underneath any `Share` or `Subset`, and the indices of these rows in it."""
        data = self.data
        while type(data) in (Share, Subset):
            rows = [int(data.indices[row]) for row in rows]
            data = data.dataset
        return data, np.asarray(rows)

    def read(self, row: int) -> tuple[int, Any]:
        """Returns (row, example). An unreadable row is skipped, and a replacement is returned instead.

        If no replacement can be read either, the cause is the disk or the network, so this waits and retries.
        """
        pauses = iter(PAUSES)
        while True:
            failures = {}
            other = row
            for _ in range(min(MAX_TRIES, self.count)):
                data, (index,) = self.unwrapped([other])
                try:
                    is_table = isinstance(data, (tuple, dict))
                    example = each(data, lambda part: part[int(index)]) if is_table else data[int(index)]
                except Exception as error:
                    failures[other] = error
                    other = self.after(other)
                    continue
                self.was_readable = True
                for failed, cause in failures.items():
                    self.skip(failed, f"cannot be read ({type(cause).__name__}: {cause})")
                return other, example
            cause = failures[row]
            if not self.was_readable:
                raise cause
            problem = f"{self.origin}: no example can be read ({type(cause).__name__}: {cause})"
            pause = next(pauses, None)
            if pause is None:
                raise ProgramError(f"{problem}, for {sum(PAUSES):.0f} s now") from cause
            log(f"{problem}; trying again in {pause} s")
            time.sleep(pause)

    def after(self, row: int) -> int:
        """The row that replaces this one. It is far away, since neighbours tend to have the same defect."""
        stride = int(0.618 * self.count)
        while math.gcd(stride, self.count) != 1:
            stride += 1
        return (row + stride) % self.count

    def compute(
        self, rows: Rows, function: Callable[..., Any], is_good: Callable[[Any], bool], replaces: bool = False
    ) -> tuple[int, Any]:
        """Calls `function` with the batch of these rows.

        Returns the number of rows in it and the result. Without `replaces`, that is (0, None) if no row is usable.

        If `is_good` rejects the result, the batch is repeated without the examples that have non-finite values. A model
        that can handle such values thus still gets them. The examples count as skipped only if removing them helps.
        """
        suspects: dict[int, str] = {}
        outcome = 0, None
        for _ in range(MAX_TRIES):
            batch, rows = self.at(rows, replaces)
            if batch is None:
                self.skip_all(suspects)
                return 0, None
            rows = rows.tolist()
            nonfinite = {} if self.is_finite else nonfinite_rows(batch, len(rows))
            is_known = not self.handles_nonfinite and all(rows[index] in self.skipped for index in nonfinite)
            if not nonfinite or not (suspects or is_known):
                outcome = len(rows), function(batch)
                if not (nonfinite or suspects) or is_good(outcome[1]):
                    self.handles_nonfinite |= bool(nonfinite)
                    self.skipped.difference_update(rows)
                    self.skip_all(suspects)
                    return outcome
                if not nonfinite:
                    return outcome
            suspects.update((rows[index], f"holds {value}") for index, value in nonfinite.items())
            rows = [
                self.after(row) if index in nonfinite else row
                for index, row in enumerate(rows)
                if replaces or index not in nonfinite
            ]
        if self.handles_nonfinite:
            return outcome
        row, reason = next(iter(suspects.items()))
        raise ProgramError(
            f"{self.origin}: example {row} {reason}, and most others cannot be used either: remove or fill such values"
        )

    def screen(self, size: int, function: Callable[..., Any], is_good: Callable[[Any], bool]) -> None:
        """Fails early if too many examples are unusable, instead of in the middle of the run.

        Reads random batches of `size` rows, or those of the DataLoader, until the fraction of unusable examples is
        clearly below the limit. For clean data, that takes 37 examples. The other arguments are passed to `compute`,
        which is called only for batches with non-finite values.
        """
        self.is_screened = True
        if self.is_finite:
            return
        random = np.random.default_rng(0)
        if self.loader is None:
            batches = list(np.resize(random.permutation(self.count), (math.ceil(self.count / size), size)))
        else:
            batches = self.batches(size, seed=0)
        seen = 0
        unusable = 0
        for index in random.permutation(len(batches)):
            batch, rows = self.at(batches[index], replaces=True)
            if nonfinite_rows(batch, len(rows)):
                self.compute(rows, function, is_good, replaces=True)
            seen += len(batches[index])
            unusable += len(self.skipped.intersection(batches[index].tolist()))
            standard_deviation = math.sqrt(seen * MAX_SKIPPED * (1 - MAX_SKIPPED))
            if unusable < seen * MAX_SKIPPED - 2 * standard_deviation:
                return

    def collated(self, examples: list[Any]) -> Any:
        if self.collate:
            try:
                batch = self.collate(examples)
            except Exception as error:
                given = f"a list of {len(examples)} examples such as {outline(examples[0])}"
                annotate(
                    error,
                    f"ByzSGD called {self.collate_name} with {given}, and expects (input, target) or a dictionary",
                )
                raise
            if isinstance(batch, (tuple, list, Mapping)) or is_batch_object(batch):
                return batch
            raise ProgramError(
                f"{self.origin}: {self.collate_name} returns {describe(batch)}. Let it return (inputs, targets) or a "
                f"dictionary, or {USE_JOIN}"
            )
        if not isinstance(examples[0], (tuple, list, dict)) and not hasattr(examples[0], "keys"):
            raise ProgramError(
                f"{self.origin}: an example must be (input, target) or a dictionary, not {describe(examples[0])}. For "
                "other examples, pass collate= to byzsgd.train, a function that makes (inputs, targets) of a list of "
                "them"
            )
        try:
            batch = default_collate(examples)
        except (RuntimeError, TypeError) as error:
            raise ProgramError(
                f"{self.origin}: its examples cannot be collated ({error}). Pass collate= to byzsgd.train, a function "
                "that makes a batch from a list of "
                "examples, or return the DataLoader of your library"
            ) from None
        # Keep multiple targets as a tuple, since a list could be mistaken for one element per example.
        has_group = isinstance(batch, list) and type(examples[0][-1]) is tuple
        return [*batch[:-1], tuple(batch[-1])] if has_group else batch

    def skip_all(self, reasons: dict[int, str]) -> None:
        for row, reason in reasons.items():
            self.skip(row, reason)

    def skip(self, row: int, reason: str) -> None:
        """Marks an example as unusable until it is next used successfully. Raises an error if too many are marked."""
        # A log or a limit would reveal private examples.
        if row in self.skipped or self.alignment.is_private:
            return
        self.skipped.add(row)
        count = len(self.skipped)
        self.skips += 1
        # Beyond `MAX_LISTED`, log only at powers of two.
        if self.skips <= MAX_LISTED or self.skips & (self.skips - 1) == 0:
            log(f"{self.origin}: skipping example {row}, which {reason} ({count} of {self.count} so far)")
        if count > max(1, MAX_SKIPPED * self.count):
            raise ProgramError(
                f"{self.origin}: at least {count} of {self.count} examples cannot be used, which is more than "
                f"{MAX_SKIPPED:.0%}: repair or remove them. The last is example {row}, which {reason}"
            )


def nonfinite_rows(batch: Any, count: int) -> dict[int, str]:
    """Maps the index of each example with non-finite values in the batch to a description of its first such value."""
    found: dict[int, str] = {}
    for number, tensor in enumerate(tensors_in(batch)):
        if not tensor.dim() or len(tensor) != count or not tensor.is_floating_point() or all_finite(tensor):
            continue
        for index in (~tensor.isfinite()).reshape(count, -1).any(1).nonzero()[:, 0].tolist():
            where = (~tensor[index].isfinite()).nonzero()[0].tolist()
            found.setdefault(
                index, f"{float(tensor[index][tuple(where)])} in part {number + 1}" + (f" at {where}" if where else "")
            )
    return found


def is_sparse(part: Any) -> bool:
    return hasattr(part, "toarray")


def tensor_of(array: Any) -> torch.Tensor:
    with warnings.catch_warnings():
        # pandas returns read-only arrays, which are never written to here.
        warnings.filterwarnings("ignore", message="The given NumPy array is not writ")
        return torch.as_tensor(array)


def picked(part: Any, rows: NDArray[Any]) -> torch.Tensor:
    return torch.as_tensor(part[rows].toarray()) if is_sparse(part) else part[torch.from_numpy(rows)]
