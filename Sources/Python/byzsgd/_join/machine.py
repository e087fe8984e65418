"""A script's training loop as a state machine: events go in, actions come out.

It holds no tensors and does no I/O. `loop.py` calls a method for each event, and performs the returned actions in
order. Tests/Integration/python/transcripts has commented examples.

A *position* is the index of an optimizer step, counted from the start of the run. One step of the run covers
`training.local_steps` positions. The run is the script's only clock: a late worker skips steps of the run, and a slow
one shortens them. The script then takes a single step in each epoch that it has missed, and that update is discarded.
This way, per-epoch schedulers and the script's own code still see every epoch.

                     local steps done                  final model
    --> TRAINING ------------------------> WAITING --------------------> ENDED or STOPPED
         ^  ^  ^                            |  |
         |  |  +--- a step in this epoch ---+  | a step after this epoch
         |  |                                  v
         |  +------- the run's epoch ----- CATCHING_UP
         |                                     ^
    --> RESTARTING ----------------------------+                     --> MISSED_END

A script can leave (LEFT) whenever it could take a step.
"""

from __future__ import annotations

import enum
from dataclasses import dataclass

from .._errors import ProgramError
from .actions import (
    Action,
    AdvanceSchedules,
    CountLoss,
    DropSavedState,
    Finish,
    Leave,
    LoadGlobalModel,
    Moment,
    Progress,
    RestoreSavedState,
    SaveState,
    SeekSavedEpoch,
    SendChange,
    SetChangeAside,
    TakeChangeBack,
    Warn,
)
from .clock import Clock

OWN_RESUMING = (
    "If the script resumes from checkpoints of its own, remove that code, or run it only if not run.is_in_run: the run "
    "continues in the right epoch by itself"
)


class Stage(enum.Enum):
    """What a script is doing."""

    # The process started in the middle of the run. The script is repeating its setup, and has not taken a step yet.
    RESTARTING = enum.auto()
    # The script's steps count for the current step of the run.
    TRAINING = enum.auto()
    # The update has been sent, and the only possible event is `receive`.
    WAITING = enum.auto()
    # The position is before the current step of the run, so the script's steps are discarded.
    CATCHING_UP = enum.auto()
    # The module has received the final model.
    ENDED = enum.auto()
    # The run has stopped early, and the module has its last model. Steps up to the planned end are discarded.
    STOPPED = enum.auto()
    # The process started after the last step. The script's loops are empty, and end with the final model.
    MISSED_END = enum.auto()
    # The script has ended early.
    LEFT = enum.auto()


class DueSave(enum.IntEnum):
    """Which state to save at the next `Moment`. A higher value includes the lower ones."""

    NONE = 0
    RECENT = 1
    CHECKPOINT = 2


@dataclass
class RunStep:
    """A step of the run that the node requests."""

    # Its first position.
    start: int
    # The number of optimizer steps that remain. A slow worker begins with fewer than `training.local_steps`.
    missing: int
    is_checkpoint: bool = False
    # Whether it only delivers the final model.
    is_final: bool = False


@dataclass
class Phase:
    """One loop over `run.epochs`. Epochs are numbered consecutively across all loops of the script."""

    epochs: range
    # Its first position.
    start: int
    # The first epoch that the script has not entered.
    upcoming: int
    # True until its last epoch has ended, or its remaining steps have gone to later phases.
    has_steps: bool


@dataclass
class Epoch:
    """The epoch that the script is executing."""

    number: int
    # The position after its last step. The machine's position never exceeds it.
    end: int
    # Whether the run was beyond `end` when the script entered it.
    is_missed: bool
    # The steps taken since the script entered the loop body. The body is repeated if the epoch has steps left.
    steps: int = 0


class LoopMachine:
    """Decides what each call of a script means for the run. A call that is not permitted raises `ProgramError`.

    Args:
        clock: The run's length, and its division into epochs.
        first: The node's first request.
        saved: Where the script was when it saved its state before a restart; None without such a state.
    """

    def __init__(self, clock: Clock, first: RunStep, saved: Progress | None) -> None:
        self.clock = clock
        self.stage = Stage.RESTARTING if first.start > 0 else Stage.TRAINING
        # Whether this process started after the run's first step.
        self.is_restarted = first.start > 0
        # The position of the script's next step. It never decreases, and lags behind the run's step only while the
        # script restarts or catches up.
        self.position = 0
        # How often this process has called `step`. At most `position`.
        self.steps_taken = 0
        # The current or the last loop over `run.epochs`.
        self.phase = Phase(range(0), start=0, upcoming=0, has_steps=False)
        # The current epoch; None outside of a loop over `run.epochs`.
        self.epoch: Epoch | None = None
        # Whether the current or the last epoch has iterated `run.loader`. Otherwise, an epoch has one step.
        self.has_loader = False
        self._run_step = first
        self._saved = saved
        self._due_save = DueSave.NONE
        self._has_change_aside = False

    @property
    def has_ended(self) -> bool:
        """Whether the run has ended, or this worker has left it."""
        return self.stage in (Stage.ENDED, Stage.STOPPED, Stage.MISSED_END, Stage.LEFT)

    @property
    def is_in_missed_epoch(self) -> bool:
        """Whether the script passes through an epoch that it has missed altogether."""
        return self.epoch is not None and self.epoch.is_missed

    @property
    def remaining_steps(self) -> int:
        """The number of steps until the current epoch ends; 0 outside of one."""
        return self.epoch.end - self.position if self.epoch and not self.has_ended else 0

    @property
    def schedule_start(self) -> int:
        """The starting position of a scheduler that the script creates now."""
        is_between_phases = self.epoch is None and self.clock.epochs
        return self.clock.start(self.phase.epochs.stop) if is_between_phases else self.position

    # Events from the node

    def start(self) -> list[Action]:
        """The script has joined."""
        if not self._run_step.is_final:
            return []
        self.stage = Stage.MISSED_END
        warning = "the script has started after the run's last step, so its loops are empty"
        return [Warn(warning), Finish()]

    def receive(self, step: RunStep) -> list[Action]:
        """The node's next request has arrived after `SendChange`, and the module holds that request's model."""
        assert self.stage is Stage.WAITING
        self._run_step = step
        if step.is_final:
            self.stage = Stage.STOPPED if step.start < self.clock.steps else Stage.ENDED
            return [*self._warn_of_early_end(), Finish(), AdvanceSchedules(self.position)]
        self._catch_up()
        return self._end_step()

    def reject_saved_state(self) -> None:
        """The saved state has turned out not to fit the script."""
        self._saved = None

    # Events from the script

    def plan_phase(self, count: int | None) -> range:
        """Allocates steps to a loop over `count` epochs, or over all that remain. Returns the epochs' numbers."""
        if self.stage is Stage.LEFT:
            raise ProgramError("run.epochs cannot be called after run.leave()")
        if self.epoch:
            raise ProgramError("run.epochs cannot be called inside of another loop over run.epochs")
        if self.clock.epochs is None:
            self.clock.epochs = count or 1
        first = self.phase.epochs.stop
        last = self.clock.epochs if count is None else first + count
        if last > self.clock.epochs or first == self.clock.epochs:
            raise ProgramError(
                f"the script has at least {max(last, first + 1)} epochs, but the run was divided into "
                f"{self.clock.epochs}: pass the sum of all loops, as in byzsgd.join(model, epochs=...) or "
                "JoinCallback(epochs=...)"
            )
        if self.phase.has_steps:
            self.clock.origin = (first, self.position)
            self.phase.has_steps = False
        return range(first, last)

    def begin_phase(self, epochs: range, is_rescheduled: bool) -> list[Action]:
        """The script begins a planned loop, and enters the first epoch that it has not completed before a restart.

        `is_rescheduled` says whether the script or the run's length has changed since the state was saved.
        """
        self.phase = Phase(epochs, self.clock.start(epochs.start), upcoming=epochs.start, has_steps=True)
        # After the run, the loop is empty. The script may have changed the model for it, as with a new head.
        actions: list[Action] = [LoadGlobalModel()] if self.has_ended else []
        if self._has_change_aside:
            actions.append(TakeChangeBack())
            self._has_change_aside = False
        return [*actions, *self._skip_saved_epochs(is_rescheduled), *self._enter_next_epoch()]

    def end_epoch(self) -> list[Action]:
        """The script has come to the end of an epoch's body. It enters `epoch` next, unless that is None."""
        assert self.epoch
        if not self.epoch.steps:
            raise ProgramError(
                "the script has not called run.step() in a whole epoch: call it after each step of the optimizer, "
                "and pass accumulate= to run.loader if a step takes several batches"
                + (f". {OWN_RESUMING}" if self.is_restarted else "")
            )
        if self.remaining_steps <= 0:
            return self._enter_next_epoch()
        if self.has_loader:
            warning = "the script leaves its loader before the epoch's last step, so it repeats the epoch for the rest"
        else:
            warning = (
                f"the run has {self.clock.steps} steps for {self.clock.epochs} epochs, so it repeats the body of "
                "epochs that have one step, and a schedule can pass its end: give the loop and its schedules the "
                "length run.steps, or lower training.steps"
            )
        return [Warn(warning), *self._enter_body(self.epoch)]

    def complete_phase(self) -> list[Action]:
        """A loop over `run.epochs` has come to its end, and leaves the module with the last global model."""
        if self.stage is Stage.LEFT or self._has_change_aside:
            return []
        # The next loop may complete the run's current step.
        self._has_change_aside = self.stage is Stage.TRAINING
        return [SetChangeAside() if self._has_change_aside else LoadGlobalModel()]

    def end_phase(self) -> None:
        """The script has left its loop, perhaps early."""
        self.epoch = None

    def begin_batch(self) -> list[Action]:
        """The result of `run.loader` is about to yield a batch."""
        self.has_loader = True
        return self._between_steps("batch")

    def step(self) -> list[Action]:
        """The script's optimizer has taken a step."""
        if self.stage is Stage.STOPPED and self.position < self.clock.steps:
            self.position += 1
            return [LoadGlobalModel()]
        self._check_step()
        actions: list[Action] = [DropSavedState()] if self.stage is Stage.RESTARTING else []
        self._catch_up()
        self.position += 1
        self.steps_taken += 1
        if self.epoch:
            self.epoch.steps += 1
        if self.stage is Stage.CATCHING_UP:
            return [*actions, LoadGlobalModel(), *self._end_step()]
        self._run_step.missing -= 1
        if self._run_step.missing > 0:
            return [*actions, CountLoss(), *self._end_step()]
        self.stage = Stage.WAITING
        self._due_save = max(self._due_save, DueSave.CHECKPOINT if self._run_step.is_checkpoint else DueSave.RECENT)
        return [*actions, CountLoss(), SendChange()]

    def leave(self) -> list[Action]:
        """The script has ended, or takes no more steps."""
        if self.has_ended:
            return []
        if not self.steps_taken and self._saved is None:
            raise ProgramError("the script has ended without a call of run.step(), or of its trainer's fit or train")
        self.stage = Stage.LEFT
        if self.phase.has_steps or not self.clock.epochs:
            return [Leave()]
        done = self.phase.epochs.stop
        warning = f"the script has ended after {done} epochs, but byzsgd.join got epochs={self.clock.epochs}"
        return [Warn(f"{warning}. {OWN_RESUMING}"), Leave()]

    # Epochs

    def _warn_of_early_end(self) -> list[Action]:
        """Warns if the final model has arrived before the script's last epoch, or before the run's last step."""
        if self.stage is Stage.STOPPED:
            cause = "the run has stopped before its last step"
        elif self.epoch and self.epoch.end < self.clock.steps:
            cause = "the run has ended before this worker's last epoch"
        else:
            return []
        return [Warn(f"{cause}, so the script's loops end early, with the last global model")]

    def _skip_saved_epochs(self, is_rescheduled: bool) -> list[Action]:
        saved = self._saved
        if saved is None or saved.epoch is None:
            return []
        epochs = self.phase.epochs
        epoch = saved.epoch
        position = min(saved.position, self._run_step.start)
        while is_rescheduled and epoch > 0 and self.clock.start(epoch) > position:
            epoch -= 1
        self.phase.upcoming = max(epoch, epochs.start)
        if epoch not in epochs or self.stage not in (Stage.RESTARTING, Stage.MISSED_END):
            return []
        if not is_rescheduled:
            self.clock.origin = saved.origin
        share = (epoch - epochs.start) / max(1, saved.epoch - epochs.start)
        return [SeekSavedEpoch(min(position, self.clock.start(epoch + 1) - 1), share)]

    def _enter_next_epoch(self) -> list[Action]:
        actions: list[Action] = []
        clock = self.clock
        for number in range(self.phase.upcoming, self.phase.epochs.stop):
            end = clock.start(number + 1)
            if end == clock.start(number):
                warning = f"the run has {clock.steps} steps for {clock.epochs} epochs, so some epochs are omitted"
                actions = [Warn(warning)]
                continue
            is_missed = end <= self._run_step.start
            # Skip missed epochs that have only one step: a worker that executed each of them would never catch up.
            is_one_step = self.steps_taken > 0 and not self.has_loader
            if self.has_ended or end <= self.position or (is_missed and is_one_step):
                continue
            self.phase.upcoming = number + 1
            return actions + self._enter_body(Epoch(number, end, is_missed))
        self.epoch = None
        self.phase.has_steps = False
        return actions

    def _enter_body(self, epoch: Epoch) -> list[Action]:
        self.epoch = epoch
        epoch.steps = 0
        self.has_loader = False
        if self.stage is Stage.RESTARTING:
            self._advance()
        else:
            self._catch_up()
        return self._between_steps("epoch")

    # Steps

    def _check_step(self) -> None:
        if self.stage is Stage.LEFT:
            raise ProgramError("run.step() was called after run.leave()")
        if self.has_ended:
            raise ProgramError(
                f"run.step() was called after the run's {self.clock.steps} steps: loop over run.epochs(...) and "
                "run.loader(...), or stop when run.step() returns False"
            )
        if self.epoch is None:
            if self.clock.epochs:
                raise ProgramError("run.step() was called outside of the loop over run.epochs(...)")
        elif self.epoch.steps and not self.has_loader:
            raise ProgramError(
                "an epoch of several steps must have the same length at every site: write loader = "
                "run.loader(loader), and loop over the result"
            )
        elif not self.remaining_steps:
            raise ProgramError(
                "run.step() was called after the epoch's last batch: take all steps in one loop over run.loader(...)"
            )

    def _advance(self) -> None:
        """Advances to the run's step, but at most to the epoch's last step."""
        end = self.epoch.end if self.epoch else self.clock.steps
        self.position = max(self.position, min(self._run_step.start, end - 1))

    def _catch_up(self) -> None:
        """Advances, and decides whether the script's next step counts."""
        self._advance()
        self.stage = Stage.CATCHING_UP if self.position < self._run_step.start else Stage.TRAINING

    def _end_step(self) -> list[Action]:
        return [AdvanceSchedules(self.position), *([] if self.epoch else self._between_steps("step"))]

    # The saved state

    def _between_steps(self, moment: Moment) -> list[Action]:
        if self.stage is Stage.RESTARTING:
            return self._undo_setup(moment)
        if self._due_save is DueSave.NONE:
            return []
        is_checkpoint = self._due_save is DueSave.CHECKPOINT
        self._due_save = DueSave.NONE
        epoch = self.epoch.number if self.epoch else None
        return [SaveState(Progress(moment, self.position, epoch, self.clock.epochs, self.clock.origin), is_checkpoint)]

    def _undo_setup(self, moment: Moment) -> list[Action]:
        """Undoes setup that a restarted script has repeated, such as loading a model or lowering the learning rate."""
        actions: list[Action] = [LoadGlobalModel()] if self._run_step.start > self.phase.start else []
        if self._saved is None or self._saved.moment != moment:
            return actions
        self._catch_up()
        return [*actions, RestoreSavedState()]
