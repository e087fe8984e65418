"""Gives a site's examples the run's order of columns, and the run's numbers of classes."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import numpy as np

from .._errors import ProgramError, some
from .columns import NamedArray, is_text
from .names import Names, classes_of, difference, misnumbered

# Where a dictionary has its class.
LABEL_KEYS = "labels", "label"


class Alignment:
    """Aligns one data set.

    In a private run, no name in the data may cause an error or change another example. An example with a class or a
    column that the program has not declared is left out instead.

    Args:
        origin: The name of the data in messages.
        declared: What the program has passed to `byzsgd.train`.
        run: The names of the run; None to accept those of the data.
        is_private: Whether the examples are protected. Then only `declared` counts.
        is_for_training: Other data may have names that the run lacks, since the training data may have none.
        is_tried: Whether the site tries private data alone, so that an error reaches no peer.

    Attributes:
        found: The names that the data have.
        excluded: The rows of tables that are left out.
        absent_columns: Declared columns that private data lack, and that are 0 therefore.
    """

    def __init__(
        self,
        origin: str,
        declared: Names,
        run: Names | None,
        is_private: bool = False,
        is_for_training: bool = True,
        is_tried: bool = False,
    ) -> None:
        self.is_private = is_private
        self._is_strict = is_tried or not is_private
        self.found = Names()
        self.excluded: set[int] = set()
        self.absent_columns: list[str] = []
        self._origin = origin
        self._declared = declared
        self._names = declared if is_private or run is None else run
        self._needs_names = is_private or (run is not None and is_for_training)
        self._knows_run = run is not None
        self._numbers = {name: number for number, name in enumerate(self._names.classes)}
        # The names of a data set's own numbers, if these have to be replaced.
        self._renumbered: dict[int, str] = {}

    def tables(self, parts: Any, has_collate: bool) -> Any:
        """Aligns a tuple or dictionary of arrays. A program's own `collate` gets texts, unless it declares classes."""
        target = target_key(parts)
        aligned = dict(parts if isinstance(parts, dict) else enumerate(parts))
        for key in sorted(aligned):
            part = aligned[key]
            if key == target and is_text(part) and part.ndim == 1:
                part = part if has_collate and not self._declared.classes else self._numbered(part)
            # The name of a single target does not matter.
            elif isinstance(part, NamedArray) and len(part.columns) > (key == target):
                part = self._ordered(part)
            aligned[key] = np.asarray(part) if isinstance(part, NamedArray) else part
        return aligned if isinstance(parts, dict) else tuple(aligned.values())

    def check_dataset(self, dataset: Any) -> None:
        """Compares the classes of a data set with examples by index. Call it before `example`."""
        own = classes_of(dataset)
        if not own:
            return
        self._find_classes([own[number] for number in sorted(own)])
        wrong = misnumbered(own, list(self._numbers))
        if self._declared.classes and (wrong or self.is_private):
            self._renumbered = own
        elif wrong:
            raise ProgramError(
                f"{self._origin} numbers its classes otherwise than the run: {wrong}. Pass the list of all sites' "
                "classes as classes= to byzsgd.train, which then numbers the targets by their names. If the data set "
                "returns the run's numbers already, remove its own list instead"
            )

    def example(self, example: Any) -> Any:
        """An example with the run's number of its class; None if it is left out."""
        key = target_key(example) if self._numbers else None
        if key is None or not (self._renumbered or isinstance(example[key], str)):
            return example
        target = example[key]
        if not isinstance(target, (str, int)) and getattr(target, "ndim", None) != 0:
            raise ProgramError(
                f"{self._origin} has its own list of classes, but a target is not one number, so it cannot be "
                "renumbered: number the targets by the run's classes in the data set, and remove its own list"
            )
        number = self._number(target if isinstance(target, str) else self._renumbered.get(int(target), target))
        if number is None:
            return None
        return {**example, key: number} if isinstance(example, Mapping) else (*example[:-1], number)

    def _number(self, name: Any) -> int | None:
        number = self._numbers.get(name) if isinstance(name, str) else None
        if number is None and self._is_strict:
            raise ProgramError(
                f"{self._origin} has the class '{name}', but those of the run are {some(list(self._numbers))}: correct "
                "the data, or pass the list of all sites' classes as classes= to byzsgd.train"
            )
        return number

    def _numbered(self, targets: Any) -> Any:
        if isinstance(targets, NamedArray) and targets.categories:
            # Numbers from the categories of a test set alone need not be those that the model has learnt.
            if self._knows_run and not self._numbers and not self._needs_names:
                return targets
            self._find_classes(targets.categories)
        if not self._numbers or not any(isinstance(target, str) for target in targets):
            return targets
        gaps = [row for row, name in enumerate(targets) if not isinstance(name, str)]
        if gaps and self._is_strict:
            raise ProgramError(
                f"{self._origin} has no text as the class of its example {gaps[0] + 1}, counted from 1: "
                "fill in or remove such examples"
            )
        numbers = [self._number(name) for name in targets]
        self.excluded.update(row for row, number in enumerate(numbers) if number is None)
        return np.array([number or 0 for number in numbers], np.int64)

    def _find_classes(self, names: list[str]) -> None:
        self.found.classes.extend(names)
        if not self._numbers:
            self._accept_own("classes")
            self._numbers = {name: number for number, name in enumerate(names)}

    def _ordered(self, table: NamedArray) -> Any:
        own = table.columns
        index = len(self.found.columns)
        self.found.columns.append(own)
        if index >= len(self._names.columns):
            self._accept_own("columns")
            return table
        common = self._names.columns[index]
        if own == common:
            return table
        positions = {name: position for position, name in enumerate(own)}
        if self._is_strict and (sorted(own) != sorted(common) or len(positions) < len(own)):
            raise ProgramError(
                f"{self._origin} has other columns than the run: {difference(own, common)}. Give all sites the same "
                "ones: rename a column that is spelled differently. Only if pandas.get_dummies has found other "
                "categories, use table.reindex(columns=ALL_COLUMNS, fill_value=0)"
            )
        result = np.zeros((len(table), len(common)), table.dtype)
        for position, name in enumerate(common):
            if name in positions:
                result[:, position] = table[:, positions.pop(name)]
            else:
                self.absent_columns.append(name)
        self.excluded.update(np.flatnonzero(table[:, list(positions.values())].any(axis=1)).tolist())
        return result

    def _accept_own(self, kind: str) -> None:
        """Raises an error if the run needs names of this kind, and has none."""
        remedy = f"pass the list for all sites as {kind}= to byzsgd.train"
        if len(self.found.columns) > 1:
            remedy += " (a list of columns for each table)"
        if self.is_private:
            raise ProgramError(f"training.privacy: the {kind} of {self._origin} could reveal an example: {remedy}")
        if self._needs_names:
            raise ProgramError(
                f"{self._origin} has named {kind}, but the topology has none to compare them with: {remedy}, or run "
                "byzsgd describe on a host that has data"
            )


def target_key(example: Any) -> Any:
    """The index or the key of the class in an example; None if it has none."""
    if isinstance(example, Mapping):
        return next((key for key in LABEL_KEYS if key in example), None)
    return len(example) - 1 if isinstance(example, (tuple, list)) else None
