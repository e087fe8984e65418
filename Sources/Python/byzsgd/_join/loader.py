"""A script's batches in a run, whose epochs have the same length at every site."""

from __future__ import annotations

import contextlib
import itertools
import zlib
from collections.abc import Iterable, Iterator
from typing import Any

from torch.utils.data import RandomSampler, SubsetRandomSampler, WeightedRandomSampler

from .._errors import ProgramError
from .._model import generators
from .._model.frozen import bits
from .._model.tensors import tensors_in
from .loop import Loop


class Loader:
    """What `run.loader` returns in a run: the batches of the script's loader, for the rest of the current epoch.

    An epoch continues where the last one has stopped, and begins a new pass over the examples when one has ended.
    Outside of `run.epochs`, and after an epoch's last step, it is one ordinary pass. Other attributes, such as
    `dataset`, are those of the script's loader.

    batches     the script's loader
    accumulate  the number of batches for each step of the optimizer
    """

    def __init__(self, loop: Loop, batches: Iterable[Any], accumulate: int) -> None:
        self.batches = batches
        self.accumulate = accumulate
        # Whether the script takes a step with the last batches of an epoch, also if they are fewer than `accumulate`.
        self.ends_with_pass = False
        self._loop = loop
        # A loader that is made in an epoch is not made again after a restart, so its position is not saved.
        self._number: int | None = None
        if loop.machine.epoch is None:
            self._number = len(loop.loaders)
            loop.loaders.append(self)
        self._is_measured = False
        # Samplers shuffle by the number of the pass, so the loaders of different epochs must not all begin with 0.
        self._first_pass = loop.machine.epoch.number if loop.machine.epoch else 0
        # The current pass: its number, its remaining batches, how many were taken, and what has decided its order.
        self._pass = self._first_pass
        self._taken = 0
        self._rest: Iterator[Any] | None = None
        self._order: dict[str, Any] | None = None

    def __len__(self) -> int:
        self._is_measured = True
        return self._loop.machine.clock.epoch_steps * self.accumulate

    def __getattr__(self, name: str) -> Any:
        # Frameworks would keep the position in the script's loader, beside this one.
        if name.startswith("_") or name in ("batches", "state_dict", "load_state_dict"):
            raise AttributeError(name)
        return getattr(self.batches, name)

    def __iter__(self) -> Iterator[Any]:
        loop = self._loop
        if not self.is_in_epoch:
            yield from self.batches
            return
        loop.begin_batches(self.batches, self.steps_alone)
        is_new = self._number is None and self._rest is None
        is_new_stream = is_new and self.steps_alone is None
        if is_new:
            self._skip_earlier_epochs()
        first = loop.machine.steps_taken
        count = 0
        idle = 0
        # A script that takes no steps only looks at its examples.
        max_idle = max(2, self.steps_alone or loop.machine.clock.epoch_steps) * self.accumulate
        while loop.machine.remaining_steps and idle < max_idle:
            steps = loop.machine.steps_taken
            loop.begin_batch()
            batch = self._next()
            if is_new_stream and not count:
                start = [zlib.crc32(bits(each).cpu().numpy().tobytes()) for each in tensors_in(batch)] or repr(batch)
            yield batch
            count += 1
            idle = idle + 1 if loop.machine.steps_taken == steps else 0
            if self.ends_with_pass and idle and loop.machine.remaining_steps == 1 and self.is_at_end_of_pass:
                break
        steps = loop.machine.steps_taken - first
        # A worker that has skipped steps leaves a rest, too, and attackers can cause that.
        if is_new_stream and steps == loop.machine.clock.epoch_steps:
            self._check_unread_stream(start)
        if self._is_measured and steps > 3 and count >= 2 * steps * self.accumulate:
            raise ProgramError(
                f"the script took {steps} steps with {count} batches, so len(loader) is wrong: write "
                f"run.loader(loader, accumulate={round(count / steps)})"
            )

    @property
    def is_in_epoch(self) -> bool:
        """Whether an epoch has steps left."""
        return self._loop.machine.remaining_steps > 0

    @property
    def is_at_end_of_pass(self) -> bool:
        """Whether the last batch was the last of a pass over the examples."""
        return self.steps_alone is not None and self._taken == len(self.batches)  # type: ignore[arg-type]

    @property
    def steps_alone(self) -> int | None:
        """The steps of the optimizer in one pass; None if the batches have no length."""
        try:
            return -(-len(self.batches) // self.accumulate)  # type: ignore[arg-type]
        except TypeError:
            return None

    def position(self) -> dict[str, Any]:
        """The position in the batches, for `seek`."""
        return {"pass": self._pass, "taken": self._taken, "order": self._order}

    def seek(self, position: dict[str, Any]) -> None:
        """Continues at a saved position. Poisson sampling never does, since it would repeat its draws."""
        if self._is_kept:
            self._pass = position["pass"]
            self._taken = position["taken"]
            self._order = position["order"]

    @property
    def _is_kept(self) -> bool:
        return self._number is not None and not hasattr(getattr(self.batches, "batch_sampler", None), "sample_rate")

    def _skip_earlier_epochs(self) -> None:
        """Begins where one loader for all epochs would be, since the last batches would otherwise never be read."""
        machine = self._loop.machine
        if (self.steps_alone or 0) > machine.clock.epoch_steps and not is_shuffled(self.batches):
            self._taken = machine.position * self.accumulate % len(self.batches)  # type: ignore[arg-type]

    def _check_unread_stream(self, start: object) -> None:
        """Rejects a stream that is made in each epoch with the same `start`, if this epoch has left a rest."""
        rest = list(itertools.islice(self._rest or (), 1))
        self._rest = itertools.chain(rest, self._rest or ())
        if not rest or self._pass != self._first_pass:
            return
        if start == self._loop.unread_stream:
            raise ProgramError(
                "run.loader gets a stream that begins with the same batch in each epoch, and the epochs end before it "
                "does, so its last batches would never be used: call run.loader once, before run.epochs"
            )
        self._loop.unread_stream = start

    def _next(self) -> Any:
        # The first pass may be at its end.
        for _ in range(2):
            if self._rest is None:
                self._rest = self._begin_pass()
            for batch in self._rest:
                self._taken += 1
                return batch
            if self.steps_alone is None:
                # Only now is the length of a stream known.
                self._loop.check_budget(-(-self._taken // self.accumulate))
            self._rest = None
            self._order = None
            self._pass += 1
            self._taken = 0
        raise ProgramError(
            "the loader has no batches: check that this site has enough examples for one (drop_last), and pass an "
            "object that can be iterated again, not a generator"
        )

    def _begin_pass(self) -> Iterator[Any]:
        """The batches of the current pass without those that were taken before a restart."""
        sampler = getattr(self.batches, "sampler", None)
        for part in self.batches, sampler, getattr(self.batches, "dataset", None):
            if hasattr(part, "set_epoch"):
                part.set_epoch(self._pass)  # type: ignore[union-attr]
        if not self._is_kept:
            return itertools.islice(self.batches, self._taken, None)
        own = getattr(self.batches, "generator", None)
        random = self._loop.runtime.generators
        is_new = self._order is None
        if self._order is None:
            # A private state must not reach a file: all later noise follows from it.
            self._order = {
                "own": own.get_state() if hasattr(own, "get_state") else None,  # type: ignore[union-attr]
                "all": generators.snapshot() if random.is_reproducible else None,
            }
        elif own is not None and self._order["own"] is not None:
            own.set_state(self._order["own"])
        with contextlib.nullcontext() if is_new and random.is_reproducible else generators.preserved():
            if not random.is_reproducible:
                generators.fill_all((random.key, "order", self._number, self._pass))
            elif not is_new and self._order["all"]:
                generators.restore(self._order["all"])
            rest = iter(self.batches)
            # Samplers draw their order with the first batch.
            first = [] if self._taken else list(itertools.islice(rest, 1))
            for _ in itertools.islice(rest, self._taken):
                pass
        return itertools.chain(first, rest)


def is_shuffled(batches: Any) -> bool:
    """Whether a loader is known to have another order each time that it is made. A generator may be seeded alike."""
    batch_sampler = getattr(batches, "batch_sampler", None)
    sampler = getattr(batch_sampler, "sampler", None)
    if isinstance(sampler, (RandomSampler, SubsetRandomSampler, WeightedRandomSampler)):
        return sampler.generator is None
    # A DistributedSampler, or the Poisson sampling of Opacus.
    return getattr(sampler, "shuffle", None) is True or hasattr(batch_sampler, "sample_rate")
