"""A script's own training loop in a run. The run's step is its only clock."""

from __future__ import annotations

import contextlib
import copy
import enum
from collections.abc import Callable, Generator, Iterable, Iterator
from typing import Any

import torch

from .._errors import ProgramError, log, warn
from .._model import generators
from .._model.network import Network
from .._node.bridge import Task
from .._node.metrics import by_name
from .._worker.runtime import Runtime
from .clock import Clock
from .loader import Loader


class Stage(enum.Enum):
    """What a worker is doing."""

    TRAINING = enum.auto()
    # The module has got the final model.
    ENDED = enum.auto()
    # The script has ended early.
    LEFT = enum.auto()


class Loop:
    """Counts a script's steps, and exchanges its model after each `local_steps`.

    A late worker skips steps of the run, and a slow one shortens them. The script then catches up with the run. Its
    schedules by step are advanced. It passes through each epoch that it has missed with one step, whose change is
    discarded, so that schedules by epoch and the script's own code see every epoch.

    Attributes:
        position: The step of the optimizer that the script takes next, counted in the whole run.
        steps_taken: How often this process has called `step`.
        steps_alone: How many steps the script takes without a run; None if that is unknown.
    """

    def __init__(
        self,
        network: Network,
        first: Task,
        tasks: Iterator[Task],
        epochs: int | None,
        validate: Callable[[], Any] | None,
    ) -> None:
        self.runtime = Runtime(network, first)
        self.clock = Clock(first.steps, epochs)
        self.stage = Stage.TRAINING
        self.position = 0
        self.steps_taken = 0
        self.steps_alone: int | None = None
        self._tasks = tasks
        self._validate = validate
        self._loaders: list[Loader] = []
        # The first epoch of the next loop, and the position of the current loop. The current epoch, and where it ends.
        self._next_epoch = 0
        self._loop_start = 0
        self._epoch: int | None = None
        self._end = first.steps
        self._is_loop_complete = True
        self._has_loader = False
        self._first_step = 0
        # Objects that count the epochs in which a metric has not improved. Missed epochs all have the same model.
        self.watchers: list[Any] = []
        self._is_epoch_missed = False
        self._is_restarting = first.step > 0
        # Whether a state is to be saved, and whether it belongs to a checkpoint.
        self._is_save_due = False
        self._is_checkpoint = False
        self.runtime.generators.join()
        # The script may load its validation data after `join`.
        first.validates = False
        self._take(first)
        # A script without `epochs` and `loader` does not say when its first step begins.
        trained = [tensor for tensor in network.trained.values() if tensor.requires_grad]
        self._hooks = [tensor.register_hook(lambda _: self.runtime.generators.begin_training()) for tensor in trained]

    @property
    def has_ended(self) -> bool:
        """Whether the run has ended, or this worker has left it."""
        return self.stage is not Stage.TRAINING

    @property
    def is_catching_up(self) -> bool:
        """Whether the script passes through an epoch that it has missed altogether."""
        return self._is_epoch_missed and self._epoch is not None

    @property
    def remaining_steps(self) -> int:
        """The number of steps until the current epoch ends; 0 outside of one."""
        return self._end - self.position if self._epoch is not None and self.stage is Stage.TRAINING else 0

    def loader(self, batches: Iterable[Any], accumulate: int) -> Loader:
        """Wraps a loader. One that is made in an epoch is not made again after a restart, so it has no position."""
        if self._epoch is not None:
            return Loader(self, batches, accumulate, None)
        self._loaders.append(Loader(self, batches, accumulate, len(self._loaders)))
        return self._loaders[-1]

    def keep(self, parts: Iterable[Any]) -> None:
        """As `Runtime.keep`, for parts that begin with the next loop."""
        parts = [part for part in parts if not isinstance(part, Loader)]
        is_between_loops = self._epoch is None and self.clock.epochs
        self.runtime.keep(parts, self.clock.start(self._next_epoch) if is_between_loops else self.position)

    # Epochs

    def plan(self, count: int | None) -> tuple[range, int]:
        """The epochs of the next loop among all, and the number of its steps. `count` is None for all that remain."""
        if self.clock.epochs is None:
            self.clock.epochs = count or 1
        first = self._next_epoch
        last = self.clock.epochs if count is None else first + count
        if last > self.clock.epochs or first == self.clock.epochs:
            raise ProgramError(
                f"the script has at least {max(last, first + 1)} epochs, but the run was divided into "
                f"{self.clock.epochs}: pass the sum of all loops, as in byzsgd.join(model, epochs=...) or "
                "JoinCallback(epochs=...)"
            )
        if not self._is_loop_complete:
            self.clock.origin = (first, self.position)
            self._is_loop_complete = True
        return range(first, last), self.clock.start(last) - self.clock.start(first)

    def epochs(self, count: int, parts: Iterable[Any]) -> Generator[int]:
        """Yields the index of each epoch in this loop, from the one in which the state was saved."""
        if self.stage is Stage.LEFT or self._epoch is not None:
            problem = "after run.leave()" if self.stage is Stage.LEFT else "inside of another loop over run.epochs"
            raise ProgramError(f"run.epochs cannot be called {problem}")
        epochs, _ = self.plan(count)
        if self.runtime.progress and self.runtime.progress.get("epochs") != self.clock.epochs:
            self.runtime.reschedule("the script has another number of epochs than before")
        self.keep(parts)
        self._loop_start = self.clock.start(epochs.start)
        self._next_epoch = epochs.stop
        self._is_loop_complete = False
        try:
            for epoch in range(self._restore(epochs), epochs.stop):
                yield from self._passes(epoch, epoch - epochs.start)
            self._is_loop_complete = True
            if self._is_restarting and self.has_ended:
                # The script has taken no step, but may have loaded another model before this loop.
                self.runtime.network.load(self._task.vector)
        finally:
            self._epoch = None

    def _passes(self, epoch: int, index: int) -> Iterator[int]:
        """Yields `index` until the script has taken the epoch's steps, which is usually once."""
        self._epoch = epoch
        self._end = self.clock.start(epoch + 1)
        if self._end == self.clock.start(epoch):
            warn(f"the run has {self.clock.steps} steps for {self.clock.epochs} epochs, so some epochs are omitted")
            return
        # Epochs of one step are steps. Passing through those that it has missed, a worker would never catch up.
        is_one_step = self.steps_taken > 0 and not self._has_loader
        self._is_epoch_missed = self._end <= self._task_start
        if is_one_step and self._is_epoch_missed:
            return
        self._catch_up()
        while self.remaining_steps > 0:
            self._has_loader = False
            self._first_step = self.steps_taken
            self._between_steps("epoch")
            with self._without_patience() if self._is_epoch_missed else contextlib.nullcontext():
                yield index
            if self.steps_taken == self._first_step:
                raise ProgramError(
                    "the script has not called run.step() in a whole epoch: call it after each step of the optimizer, "
                    "and pass accumulate= to run.loader if a step takes several batches"
                )
            if self.remaining_steps > 0 and self._has_loader:
                warn("the script leaves its loader before the epoch's last step, so it repeats the epoch for the rest")

    @contextlib.contextmanager
    def _without_patience(self) -> Iterator[None]:
        """Keeps an epoch from counting as one without improvement."""
        plateaus = [schedule.scheduler for schedule in self.runtime.schedules if schedule.follows_metric]
        states = [(part, copy.copy(part.state_dict())) for part in (*plateaus, *self.watchers)]
        for scheduler in plateaus:
            scheduler.cooldown_counter = 1
        yield
        for part, state in states:
            part.load_state_dict(state)

    def begin_batches(self, steps_of_pass: int | None) -> None:
        """A loader begins to yield the batches of the epoch. Without a run, it would have so many steps."""
        self._has_loader = True
        for schedule in self.runtime.schedules:
            schedule.forget_moves()
        if self.steps_alone is None and steps_of_pass and self.clock.epochs:
            self.steps_alone = self.clock.epochs * steps_of_pass

    def begin_batch(self) -> None:
        """A loader is about to yield a batch."""
        self._between_steps("batch")

    # Steps

    def step(self, loss: Any) -> None:
        """Counts a step of the optimizer, and exchanges the model if it is time."""
        self._check_step()
        if self._is_restarting:
            self._is_restarting = False
            self.runtime.end_restart(restores_again=False)
        if self._epoch is None:
            self._catch_up()
        is_missed = self.position < self._task_start
        self.position += 1
        self.steps_taken += 1
        if is_missed:
            self.runtime.network.load(self._task.vector)
        else:
            self._losses.append(loss.detach() if isinstance(loss, torch.Tensor) else loss)
            if len(self._losses) >= self._task.local_steps:
                self._exchange()
        for schedule in self.runtime.schedules:
            schedule.follow(self.position)
        if self._epoch is None:
            self._between_steps("step")

    def leave(self) -> None:
        """Tells the node that this worker takes no more steps, unless the run has ended."""
        if self.stage is not Stage.TRAINING:
            return
        if not self.steps_taken and self.runtime.progress is None:
            raise ProgramError("the script has ended without a call of run.step(), or of its trainer's fit or train")
        if self._is_loop_complete and self.clock.epochs:
            warn(
                f"the script has ended after {self._next_epoch} epochs, but byzsgd.join got epochs={self.clock.epochs}"
            )
        log(f"the script leaves the run after {self.position} of {self.clock.steps} steps of the optimizer")
        self.stage = Stage.LEFT
        self._task.leave()

    def _check_step(self) -> None:
        if self.stage is not Stage.TRAINING:
            raise ProgramError(
                "run.step() was called after run.leave()"
                if self.stage is Stage.LEFT
                else f"run.step() was called after the run's {self.clock.steps} steps: loop over run.epochs(...) and "
                "run.loader(...), or stop when run.step() returns False"
            )
        if self._epoch is None:
            if self.clock.epochs:
                raise ProgramError("run.step() was called outside of the loop over run.epochs(...)")
        elif self.steps_taken > self._first_step and not self._has_loader:
            raise ProgramError(
                "an epoch of several steps must have the same length at every site: write loader = "
                "run.loader(loader), and loop over the result"
            )
        elif not self.remaining_steps:
            raise ProgramError(
                "run.step() was called after the epoch's last batch: take all steps in one loop over run.loader(...)"
            )

    def _exchange(self) -> None:
        task = self._task
        self.runtime.write_change(task)
        self.runtime.generators.check()
        task.steps_alone = self.steps_alone or (None if self._has_loader else self.clock.epochs)
        self.runtime.answer(task, [float(loss) for loss in self._losses if loss is not None])
        self._is_checkpoint |= task.saves_state
        self._is_save_due = True
        while self._hooks:
            self._hooks.pop().remove()
        self._take(next(self._tasks))
        self._catch_up()

    def _take(self, task: Task) -> None:
        if task.poison:
            raise ProgramError(f"the fault {task.poison.kind} needs the examples, which only the script knows")
        self._task = task
        self._task_start = task.step * task.full_local_steps
        self._losses: list[Any] = []
        self.runtime.begin(task)
        if task.validates and self._validate:
            task.validated(**measure(self.runtime.network, self._validate, task.seed))
        if task.is_final:
            self.stage = Stage.ENDED
            if self._is_restarting:
                # The node may reuse its memory after the answer.
                task.vector = task.vector.copy()
            task.finish()

    def _catch_up(self) -> None:
        """Advances to the run's step, but at most to the epoch's last step."""
        if self.stage is Stage.TRAINING:
            self.position = max(self.position, min(self._task_start, self._end - 1))

    # The saved state

    def _between_steps(self, moment: str) -> None:
        """Saves the state if it is time. A restarted script continues at this `moment`: all work of a step is done."""
        random = self.runtime.generators
        random.begin_training()
        if self._is_restarting:
            self._continue_at(moment)
        if self._is_save_due and self.stage is Stage.TRAINING and self.runtime.wants_save(self._is_checkpoint):
            progress = {
                "moment": moment,
                "position": self.position,
                "epoch": self._epoch,
                "epochs": self.clock.epochs,
                "origin": self.clock.origin,
                "loaders": [loader.position() for loader in self._loaders],
                "random": generators.snapshot() if random.is_reproducible else None,
            }
            self.runtime.save(self._task.step, self._is_checkpoint, progress)
        self._is_save_due = False
        self._is_checkpoint = False

    def _continue_at(self, moment: str) -> None:
        """Undoes what a restarted script has done a second time, such as loading a model or lowering the rate."""
        progress = self.runtime.progress
        if self._task_start > self._loop_start:
            self.runtime.network.load(self._task.vector)
        if progress and progress.get("moment") == moment:
            self.runtime.restore_local()
            if progress["random"] and self.runtime.generators.is_reproducible:
                generators.restore(progress["random"])
            self.runtime.end_restart(restores_again=True)
            self._is_restarting = False

    def _restore(self, epochs: range) -> int:
        """The first epoch of a loop that the script has not completed before a restart."""
        progress = self.runtime.progress
        if not progress or progress.get("epoch") is None:
            return epochs.start
        epoch = int(progress["epoch"])
        position = min(progress["position"], self._task_start)
        while self.runtime.is_rescheduled and epoch > 0 and self.clock.start(epoch) > position:
            epoch -= 1
        if epoch in epochs and self._is_restarting:
            if not self.runtime.is_rescheduled:
                self.clock.origin = progress["origin"]
            self.runtime.restore_unfrozen()
            for loader, saved in zip(self._loaders, progress["loaders"]):
                loader.seek(saved)
            share = (epoch - epochs.start) / max(1, progress["epoch"] - epochs.start)
            for schedule in self.runtime.schedules:
                schedule.replay(min(position, self.clock.start(epoch + 1) - 1), share)
        return max(epoch, epochs.start)


def measure(network: Network, test: Callable[[], Any] | None, seed: int) -> dict[str, Any]:
    """Calls a script's function that evaluates its module, and returns the metrics by name.

    The training continues in the same mode, and with the same random numbers.
    """
    modes = [(part, part.training) for part in network.module.modules()]
    with generators.preserved():
        result = generators.seeded(seed, test) if test else None
    if test and result is None:
        warn("the function that evaluates the model returns None: return the loss, (loss, accuracy) or a dictionary")
    for part, mode in modes:
        part.training = mode
    return by_name(result)
