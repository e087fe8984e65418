"""The common part of `byzsgd.flower` and `byzsgd.flare`: a server that aggregates the models of clients."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

import byzsgd

from .._roles import COUNTER, STATISTIC, TRAINED, UNNAMED, assigned, possible_statistics
from .rules import carried, plain_average_warning
from .vectors import listed

if TYPE_CHECKING:
    from .._roles import Roles

    Arrays = dict[Any, NDArray[Any]]


class Rounds:
    """Combines the models that clients have trained, with a rule that tolerates Byzantine clients.

    rule, f, before, roles  as in `byzsgd.aggregate`
    read                    read(value): an array of a model as a NumPy array
    warn                    warn(text): logs a warning
    """

    def __init__(
        self,
        rule: Any,
        f: int,
        before: Any,
        read: Callable[[Any], NDArray[Any]],
        warn: Callable[[str], Any],
        roles: Roles | None = None,
    ) -> None:
        self._options = {"rule": rule, "f": f, "before": before}
        self._read = read
        self._warn = warn
        self.roles = listed(roles)
        # The role of each array of the global model, by name.
        self._assigned: dict[Any, str] = {}
        self._previous: Any = None
        # What the rule remembers of the most recent clients, by name, the newest last. Others start anew.
        self._memory: dict[Any, Any] = {}
        self._has_warned = False
        # The fewest models that the rule permits.
        self.needed = 1
        while not self._permits(self.needed):
            self.needed += 1 + self.needed // 16
        while self.needed > 1 and self._permits(self.needed - 1):
            self.needed -= 1

    def _permits(self, n: int) -> bool:
        """Whether the rule permits n models. If it will not permit more either, this raises the rule's error."""
        try:
            byzsgd.aggregate(np.zeros((n, 1), np.float32), **self._options)
            return True
        except ValueError:
            if n > min(100 * self._options["f"] + 100, 4000):
                raise
            return False

    def begin(self, last: Mapping[Any, Any]) -> None:
        """Gives the arrays of the global model their roles. The server's own model decides them, never a client's."""
        if not last:
            raise ValueError(
                "the server has no initial model, so clients would decide names, shapes and types: give it the model"
            )
        if list(last) == list(self._assigned):
            return
        last = {name: self._read(value) for name, value in last.items()}
        if self.roles is None and possible_statistics(last):
            raise ValueError(UNNAMED)
        roles = assigned({name: array.dtype.kind in "biu" for name, array in last.items()}, self.roles)
        if TRAINED not in roles.values():
            raise ValueError("no array of the model has the role 'trained'")
        self._assigned = roles

    def combine(
        self, last: Mapping[Any, Any], models: Mapping[Any, tuple[Any, bool]], seed: int
    ) -> dict[Any, NDArray[Any]]:
        """The next global model, as NumPy arrays by name. With fewer models than the rule needs, this is the last one.

        last    the last global model, a dictionary of arrays
        models  by client: its model, and whether this is the difference to the last global one

        The rule combines the differences to the last model, since some rules compare or limit the lengths of vectors.
        Frozen and local arrays stay as they are.
        """
        self.begin(last)
        last = {name: self._read(value) for name, value in last.items()}
        trained, statistics, counters = (
            {name: array for name, array in last.items() if self._assigned[name] == role}
            for role in (TRAINED, STATISTIC, COUNTER)
        )
        vectors, others = (np.empty((len(models), size(part)), np.float32) for part in (trained, statistics))
        clients: list[Any] = []
        counts = []
        # In the order of the clients' names, so that the result does not depend on who answers first.
        for client, (model, is_difference) in sorted(models.items()):
            try:
                changes = self._changes(model, {**trained, **statistics, **counters}, is_difference)
                flatten(changes, trained, vectors[len(clients)])
                flatten(changes, statistics, others[len(clients)])
                counts.append({name: changes[name].astype(np.int64) for name in counters})
                clients.append(client)
            except Exception as error:  # Reading what an attacker sent can fail in any way.
                self._warn(f"The model of client {client} is ignored: {error}")
        n = len(clients)
        try:
            changes = self._aggregate([split(row, trained) for row in vectors[:n]], clients, seed)
        except ValueError as error:
            self._warn(f"The global model stays as it is: {error}")
            return last
        if size(statistics):
            changes.update(
                split(byzsgd.aggregate(others[:n], "median" if self._options["f"] else "average", 0), statistics)
            )
        changes.update((name, np.sort([each[name] for each in counts], axis=0)[n // 2]) for name in counters)
        return {
            name: np.asarray(array + changes[name], array.dtype) if name in changes else array
            for name, array in last.items()
        }

    def _aggregate(self, changes: list[Arrays], clients: list[Any], seed: int) -> Arrays:
        """The rule's result for the changes of the trained arrays, with its memory of earlier rounds."""
        if changes and self._previous is not None and shapes(self._previous) != shapes(changes[0]):
            self._previous = None
            self._memory = {}  # A new model.
        roles = {name: role for name, role in self._assigned.items() if role == TRAINED}
        state = {"previous": self._previous, "memory": self._memory, "senders": clients}
        needed = {name: value for name, value in state.items() if name in carried(self._options["rule"])}
        self._previous = byzsgd.aggregate(changes, seed=seed, roles=roles, **needed, **self._options)
        self._warn_of_average(len(clients))
        # Twice as many as a round has, so that a client does not lose a low standing by skipping one.
        known = sorted(self._memory.items(), key=lambda entry: entry[0] in clients)
        self._memory = dict(known[-2 * len(clients) :])
        return dict(self._previous)

    def _warn_of_average(self, n: int) -> None:
        """Warns once if the rule has merely averaged n models."""
        if self._options["f"] > 0 or self._has_warned:
            return
        if warning := plain_average_warning(self._options["rule"], self._options["before"], n):
            self._has_warned = True
            self._warn(warning)

    def _changes(
        self, model: Mapping[Any, Any], last: Mapping[Any, Any], is_difference: bool
    ) -> dict[Any, NDArray[Any]]:
        """The differences to the arrays in `last`. A client need not send the other arrays of the global model."""
        if not set(last) <= set(model) <= set(self._assigned):
            raise ValueError("it has other arrays than the global model")
        changes = {}
        for name, old in last.items():
            new = self._read(model[name])
            if new.shape != old.shape:
                raise ValueError(f"{name} has the shape {new.shape} instead of {old.shape}")
            if old.dtype.kind in "biu":
                new = new.astype(np.int64)
                old = old.astype(np.int64)
            # Equal infinite values, as in a mask, do not change.
            changes[name] = (
                new
                if is_difference
                else np.subtract(new, old, out=np.zeros(old.shape, np.result_type(new, old)), where=new != old)
            )
        return changes


def size(arrays: dict[Any, NDArray[Any]]) -> int:
    return sum(array.size for array in arrays.values())


def shapes(arrays: Arrays) -> dict[Any, tuple[int, ...]]:
    return {name: array.shape for name, array in arrays.items()}


def flatten(changes: dict[Any, NDArray[Any]], names: Collection[Any], vector: NDArray[Any]) -> None:
    """Writes the changes with these names into `vector`. Raises an error unless they are finite."""
    if names:
        with np.errstate(all="ignore"):
            np.concatenate([changes[name].ravel() for name in names], out=vector)
    if not np.isfinite(vector).all():
        raise ValueError("it has infinite or undefined values")


def split(vector: NDArray[Any], arrays: dict[Any, NDArray[Any]]) -> dict[Any, NDArray[Any]]:
    """The parts of a vector, with the names and shapes of `arrays`."""
    parts = np.split(vector, np.cumsum([array.size for array in arrays.values()])[:-1])
    return {name: part.reshape(array.shape) for (name, array), part in zip(arrays.items(), parts)}


def median(reports: Sequence[Mapping[Any, Any]]) -> dict[str, Any]:
    """The median of each metric that most clients report.

    `reports` has a dictionary for each client, with numbers and lists of numbers.
    """
    result = {}
    for name in sorted({name for report in reports for name in report if isinstance(name, str)}):
        values: dict[tuple[int, ...], list[NDArray[Any]]] = {}
        for report in reports:
            try:
                value = np.asarray(report[name], np.float64)
            except (KeyError, TypeError, ValueError):
                continue
            if np.isfinite(value).all():
                values.setdefault(value.shape, []).append(value)
        for same in values.values():
            if len(same) > len(reports) / 2:
                result[name] = np.median(same, axis=0).tolist()
    return result
