"""A site's record of the private gradients that it has computed on one data set.

A ledger is a directory. `limit.json`, which `byzsgd ledger` writes, has the site's `Limit`. `charges.jsonl`
has a line for each `Charge`, and only grows. A gradient is computed after its line is on the disk. A running worker
holds a lock on a file in `plans`, with the gradients that its account will have at the end. In a sandbox, only these
two can be written.

Later runs may depend on the results of earlier ones. So the limit is enforced by a Rényi filter at one order (Feldman
and Zrnic, "Individual Privacy Accounting via a Rényi Filter", NeurIPS 2021). That order must not depend on
any result: it is the one that admits the most gradients like those of the first charge.

The default ledger is the only one that a site has not made itself. Until the site sets its limit, or `--limit none`
leaves the file `unlimited` there, launched runs may together spend the epsilon of the first one.
"""

from __future__ import annotations

import contextlib
import dataclasses
import fcntl
import json
import math
import os
import pathlib
import time
import weakref
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any, BinaryIO

from .._errors import BudgetError, ProgramError
from . import accounting

if TYPE_CHECKING:
    from .accounting import Cost

# A worker pays for up to a hundredth of the run at a time. A crash wastes at most that.
CHARGES_PER_RUN = 100
# In the ledger's statement, if it has no limit.
DEFAULT_DELTA = 1e-5
# Of a `Charge`.
VERSION = 2


@dataclasses.dataclass(frozen=True)
class Limit:
    """What all runs on a data set may spend together."""

    epsilon: float
    delta: float
    # The size of the data set as the site declares it. The noise follows from it, and so does not reveal the true one.
    examples: int


@dataclasses.dataclass(frozen=True)
class Charge:
    """Gradients that a worker may compute.

    Attributes:
        account: The same for all charges of a worker in one run, also after a restart.
        purpose: The names of the run and the worker.
        rate: The probability with which each example is drawn.
        noise: The standard deviation of the noise, divided by the norm to which gradients are clipped.
        planned: The gradients of the run without repeated steps.
        gradients: How many are paid for.
        time: In seconds since 1970.
        unusable: How often an example has counted as 0 since the account's previous charge.
        note: What else the site should know about its data, and no other site may.
        has_mostly_failed: Whether most examples have counted as 0 over many gradients.
        directory: The worker's state directory, by which it finds the account if it loses that; empty without one.
        is_partial: Whether the account was opened in the middle of its run.
        version: That of the line's format. Version 1 lacks the next two fields.
        epsilon: What the run may spend.
        delta: The delta of that epsilon.
    """

    account: str
    purpose: str
    rate: float
    noise: float
    planned: int
    gradients: int = 0
    time: int = 0
    unusable: int = 0
    note: str = ""
    has_mostly_failed: bool = False
    directory: str = ""
    is_partial: bool = False
    version: int = 1
    epsilon: float = 0
    delta: float = DEFAULT_DELTA

    @property
    def cost(self) -> Cost:
        return self.gradients * accounting.gradient_cost(self.rate, self.noise)


class Ledger:
    """Reads and extends the ledger in `directory`. Several processes may do so at once.

    Attributes:
        limit: None if the site has set none.
        accounts: The last charge of each account, with the sums of its `gradients` and `unusable`.
        costs: The cost of each account.
    """

    def __init__(self, directory: str) -> None:
        self.directory = directory
        self.name = os.path.basename(directory)
        self.path = f"{directory}/charges.jsonl"
        self.limit: Limit | None = None
        self.accounts: dict[str, Charge] = {}
        self.costs: dict[str, Cost] = {}
        self._first: Charge | None = None
        self._total = accounting.NOTHING
        self._offset = 0
        self._lines = 0

    @property
    def is_limited_by_first_run(self) -> bool:
        """Whether the site has not chosen a limit, nor that there is none. Call it after `locked`."""
        return self.name == "default" and not self.limit and not os.path.exists(f"{self.directory}/unlimited")

    @contextlib.contextmanager
    def locked(self) -> Iterator[BinaryIO]:
        """Reads what other processes have charged, and keeps them from charging more."""
        try:
            os.makedirs(self.directory, 0o700, exist_ok=True)
            with open(self.path, "a+b", opener=lambda name, flags: os.open(name, flags, 0o600)) as file:
                fcntl.flock(file, fcntl.LOCK_EX)
                self.limit = self.read_limit()
                self._read_charges(file)
                yield file
        except OSError as error:
            raise ProgramError(f"cannot use the ledger {self.directory}: {error}") from None

    def read_limit(self) -> Limit | None:
        path = f"{self.directory}/limit.json"
        try:
            with open(path, "rb") as file:
                fields = json.load(file)
            limit = Limit(float(fields["epsilon"]), float(fields["delta"]), int(fields["examples"]))
            if not (0 < limit.epsilon < math.inf and 0 < limit.delta < 1 and limit.examples > 0):
                raise ValueError
        except FileNotFoundError:
            return None
        except (KeyError, TypeError, ValueError, OverflowError, OSError):
            raise ProgramError(
                f"{path} is damaged, or lacks the number of examples: set it with byzsgd ledger {self.name} --limit "
                "EPSILON --examples COUNT"
            ) from None
        return limit

    def _read_charges(self, file: BinaryIO) -> None:
        if file.seek(0, os.SEEK_END) < self._offset:
            raise ProgramError(f"{self.path} has become shorter during the run: restore it")
        file.seek(self._offset)
        for line in file.readlines():
            if not line.endswith(b"\n"):
                # Its writer died, and has computed nothing for it.
                file.truncate(self._offset)
                break
            try:
                charge = Charge(**json.loads(line))
                if not (0 < charge.rate <= 1 and 0 < charge.noise < math.inf and charge.gradients > 0):
                    raise ValueError
                self._add(charge)
            except (TypeError, ValueError):
                raise ProgramError(
                    f"{self.path}, line {self._lines + 1} is damaged, so what was spent is unknown: restore the line"
                ) from None
            self._offset += len(line)
            self._lines += 1

    def _add(self, charge: Charge) -> None:
        previous = self.accounts.get(charge.account, dataclasses.replace(charge, gradients=0, unusable=0))
        self.accounts[charge.account] = dataclasses.replace(
            charge,
            gradients=previous.gradients + charge.gradients,
            unusable=previous.unusable + charge.unusable,
            has_mostly_failed=previous.has_mostly_failed or charge.has_mostly_failed,
        )
        self.costs[charge.account] = self.costs.get(charge.account, accounting.NOTHING) + charge.cost
        self._first = self._first or charge
        self._total = self._total + charge.cost

    def append(self, charge: Charge, file: BinaryIO) -> None:
        """Writes a charge to the disk. `file` comes from `locked`."""
        file.write(json.dumps(dataclasses.asdict(charge)).encode() + b"\n")
        file.flush()
        os.fsync(file.fileno())
        # The file and its directories may be new.
        for levels in range(4 if self._offset == 0 else 0):
            directory = os.open(self.directory + "/.." * levels, os.O_RDONLY)
            os.fsync(directory)
            os.close(directory)
        self._read_charges(file)

    def announce(self, plan: Charge) -> BinaryIO:
        """Adds to `outstanding` of other workers until the result is closed. Call it under the lock."""
        os.makedirs(f"{self.directory}/plans", 0o700, exist_ok=True)
        file = open(f"{self.directory}/plans/{plan.account}", "wb", buffering=0)  # noqa: SIM115
        fcntl.flock(file, fcntl.LOCK_SH)
        file.write(json.dumps(dataclasses.asdict(plan)).encode())
        return file

    def outstanding(self, account: str) -> list[Charge]:
        """What the running workers of other accounts have yet to pay. Call it under the lock."""
        found = []
        for path in pathlib.Path(self.directory).glob("plans/*"):
            # A sandboxed program may have left a link or a pipe.
            if path.is_symlink() or not path.is_file():
                path.unlink()
                continue
            with path.open("rb") as file:
                try:
                    fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                    path.unlink()
                except BlockingIOError:
                    plan = Charge(**json.load(file))
                    paid = self.accounts[plan.account].gradients if plan.account in self.accounts else 0
                    if plan.account != account and plan.gradients > paid:
                        found.append(dataclasses.replace(plan, gradients=plan.gradients - paid))
        return found

    def bound(self, *charges: Charge) -> float:
        """The epsilon that the filter compares with the limit, after `charges`. It needs a limit and a charge."""
        assert self.limit
        budget = accounting.budget(self.limit.epsilon, self.limit.delta)
        order = (budget / (self._first or charges[0]).cost).argmax()
        # A nearly free first charge must not fix an order at which every ordinary run costs too much.
        order = min(order, (budget / accounting.ORDERS).argmax())
        cost = self._total[order] + sum(charge.cost[order] for charge in charges)
        return float(self.limit.epsilon + cost - budget[order])

    def spent(self, delta: float | None = None) -> float:
        """The epsilon of all charges at `delta`, which by default is that of the limit."""
        return accounting.epsilon(self._total, delta or (self.limit.delta if self.limit else DEFAULT_DELTA))

    def statement(self) -> str:
        """What has been spent, and on what."""
        with self.locked():
            delta = self.limit.delta if self.limit else DEFAULT_DELTA
        limit = (
            f"the limit is {self.limit.epsilon:g}, for {self.limit.examples} examples"
            if self.limit
            else "the limit is the epsilon of the first launched run"
            if self.is_limited_by_first_run
            else "there is no limit"
        )
        lines = [f"{self.directory}: epsilon {self.spent():.3f} at delta {delta:g} is spent by private runs; {limit}"]
        for account, charge in self.accounts.items():
            lines.append(
                f"  {time.strftime('%Y-%m-%d %H:%M', time.localtime(charge.time))}  {charge.purpose}: "
                f"{charge.gradients} gradients, rate {charge.rate:.3g}, noise {charge.noise:.3g}; epsilon "
                f"{accounting.epsilon(self.costs[account], delta):.3f} alone"
                + (f"; an unusable example counted as 0 at least {charge.unusable} times" if charge.unusable else "")
                + ("; most examples were unusable over many steps" if charge.has_mostly_failed else "")
                + ("; the run's earlier steps are not in this account" if charge.is_partial else "")
                + (f"; {charge.note}" if charge.note else "")
            )
        return "\n".join(lines)


class Account:
    """What a worker spends on one run: at most the epsilon of the topology, and within the limit of its ledger.

    Args:
        privacy: That of a request.
        key: See `Charge.account`.
        worker: Its name.
        rate: The probability with which each example is drawn.
        planned: The gradients of the run without repeated steps.
        position: How many of them the run has behind it.
        directory: See `Charge.directory`.
        is_partial: See `Charge.is_partial`.

    Raises:
        ProgramError: The run would exceed a limit, or the ledger cannot be used.
    """

    def __init__(
        self,
        privacy: dict[str, Any],
        key: str,
        worker: str,
        rate: float,
        planned: int,
        position: int,
        directory: str = "",
        is_partial: bool = False,
    ) -> None:
        settings = privacy["settings"]
        self.ledger = Ledger(privacy["ledger"])
        self.delta = settings["delta"]
        gradients = accounting.with_reserve(settings, planned)
        self.noise = accounting.planned_noise(settings, rate, planned)
        self._terms = Charge(
            key, f"{privacy['name']}, {worker}", rate, self.noise, planned, directory=directory, is_partial=is_partial
        )
        self.is_partial = is_partial
        allowed = accounting.epsilon(gradients * accounting.gradient_cost(rate, self.noise), self.delta)
        # Sums round otherwise than products.
        self._limit = settings.get("epsilon", allowed) * (1 + 1e-9)
        self._neighbours = privacy.get("neighbours", [])
        self._paid = 0
        # These three go into the next charge.
        self.unusable = 0
        self.note = ""
        self.has_mostly_failed = False
        with self.ledger.locked():
            # What the run has spent.
            self.epsilon = accounting.epsilon(self.ledger.costs.get(key, accounting.NOTHING), self.delta)
            # What all runs and workers of the ledger have spent.
            self.total = self.ledger.spent(self.delta)
            last = self.ledger.accounts.get(key)
            is_continued = last and (last.rate, last.noise, last.planned) == (rate, self.noise, planned)
            if not (is_continued and last and last.version < VERSION):
                self._terms = dataclasses.replace(self._terms, version=VERSION, epsilon=self._limit, delta=self.delta)
            remaining = max(1, planned - position)
            others = self.ledger.outstanding(key)
            if not is_continued and (problem := self._excess(remaining, *others)):
                whose = f"its gradients and those of {len(others)} other running workers" if others else "its gradients"
                # Other workers may end before they have spent what they plan.
                kind = BudgetError if self._excess(remaining) else ProgramError
                raise kind(f"this site refuses the run, since {whose} would exceed {problem}")
            plan = dataclasses.replace(self._terms, gradients=remaining + (last.gradients if last else 0))
            weakref.finalize(self, self.ledger.announce(plan).close)

    def _excess(self, gradients: int, *others: Charge) -> str | None:
        """The limit that so many more gradients would exceed beside `others`; None if they fit."""
        charge = dataclasses.replace(self._terms, gradients=gradients)
        ledger = self.ledger
        if ledger.limit and not (bound := ledger.bound(*others, charge)) <= ledger.limit.epsilon * (1 + 1e-9):
            return (
                f"the limit of the ledger {ledger.name}, epsilon {ledger.limit.epsilon:g}: {ledger.spent():.3f} is "
                f"spent, and they would make that {bound:.3f}; byzsgd ledger {ledger.name} lists the runs"
            )
        cost = ledger.costs.get(charge.account, accounting.NOTHING) + charge.cost
        if not accounting.epsilon(cost, self.delta) <= self._limit:
            return (
                f"the run's epsilon of {self._limit:.3g}, with repeated and earlier steps; to spend more, resume the "
                "run with a higher training.privacy.epsilon"
            )
        # A simulation sends nothing. A run that has begun with version 1 has not had this limit, and may end.
        if charge.directory and charge.version == VERSION and ledger.is_limited_by_first_run:
            return self._excess_over_first_run(charge, others)
        return None

    def _excess_over_first_run(self, charge: Charge, outstanding: tuple[Charge, ...]) -> str | None:
        """As `_excess`. The accounts of this run's workers with other data do not count."""
        run = charge.directory.rpartition("/nodes/")[0]

        def counts(each: Charge) -> bool:
            is_neighbour = each.purpose.rpartition(", ")[2] in self._neighbours
            return bool(each.directory) and not (is_neighbour and each.directory.rpartition("/nodes/")[0] == run)

        accounts = list(filter(counts, self.ledger.accounts.values()))
        planned = [*filter(counts, outstanding), charge]
        if all(each.account == charge.account for each in accounts + planned):
            return None
        costs = [self.ledger.costs[each.account] for each in accounts] + [each.cost for each in planned]
        first = (accounts + planned)[0]
        first = charge if first.account == charge.account else first
        limit = first.epsilon or accounting.epsilon(costs[0], first.delta)
        budget = accounting.budget(limit, first.delta)
        order = (budget / first.cost).argmax()
        if sum(cost[order] for cost in costs) <= budget[order]:
            return None
        return (
            f"the epsilon {limit:.3g} of the first run in the ledger default, which is the limit of all its runs until "
            "you set one: byzsgd ledger default --limit EPSILON --examples COUNT. Give other data a ledger of their "
            "own, and public data one with --limit none"
        )

    def pay(self, position: int) -> bool:
        """Pays for the gradient with this number in the run, from 0.

        Repeated steps are paid from the reserve alone. A run that has gone back further keeps the rest of its budget
        for its last steps, so it always ends.

        Returns:
            False if the gradient is not paid for, and so must not depend on the examples.

        Raises:
            ProgramError: Other runs have used up the ledger's limit, or the ledger cannot be written.
        """
        if not self._paid:
            remaining = max(1, self._terms.planned - position)
            count = max(1, min(self._terms.planned // CHARGES_PER_RUN, remaining))
            with self.ledger.locked() as file:
                last = self.ledger.accounts.get(self._terms.account)
                if last and last.gradients > position and self._excess(remaining):
                    return False
                count = 1 if self._excess(count) else count
                if count == 1 and (problem := self._excess(1)):
                    raise BudgetError(f"this site leaves the run, since further gradients would exceed {problem}")
                charge = dataclasses.replace(
                    self._terms,
                    gradients=count,
                    time=int(time.time()),
                    unusable=self.unusable,
                    note=self.note,
                    has_mostly_failed=self.has_mostly_failed,
                )
                self.ledger.append(charge, file)
            self._paid = count
            self.unusable = 0
            self.epsilon = accounting.epsilon(self.ledger.costs[charge.account], self.delta)
            self.total = self.ledger.spent(self.delta)
        self._paid -= 1
        return True
