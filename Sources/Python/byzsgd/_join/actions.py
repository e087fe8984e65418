"""What `LoopMachine` asks of `Loop`."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

# A point between two steps, at which all work of the first one is done: the start of an epoch or of a batch, or in a
# script without epochs the end of `run.step`. A restarted script continues at the moment at which it saved its state.
Moment = Literal["epoch", "batch", "step"]


@dataclass(frozen=True)
class Progress:
    """Where a script was when it saved its state."""

    moment: Moment
    position: int
    # None in a script without epochs.
    epoch: int | None
    # These are attributes of `Clock`.
    epochs: int | None
    origin: tuple[int, int]


class Action:
    """Something that `Loop._perform` does."""


@dataclass(frozen=True)
class CountLoss(Action):
    """Include the loss of this step in the next answer."""


@dataclass(frozen=True)
class SendChange(Action):
    """Answer with the change of the model, wait for the next request, and pass it to `receive`. Always comes last."""


@dataclass(frozen=True)
class LoadGlobalModel(Action):
    """Give the module the model of the current request again, which discards the script's changes."""


@dataclass(frozen=True)
class SetChangeAside(Action):
    """As `LoadGlobalModel`, but keep the script's changes, which it has not sent yet, for `TakeChangeBack`."""


@dataclass(frozen=True)
class TakeChangeBack(Action):
    """Undo `SetChangeAside`, except in the elements that the script has changed since."""


@dataclass(frozen=True)
class AdvanceSchedules(Action):
    """Tell the schedulers that a step was taken, and that the script continues at `position`."""

    position: int


@dataclass(frozen=True)
class SaveState(Action):
    """Save the script's state. Unless it belongs to a checkpoint, this may be omitted to save time."""

    progress: Progress
    is_checkpoint: bool


@dataclass(frozen=True)
class SeekSavedEpoch(Action):
    """Let loaders and frozen layers be as they were saved, and pass these arguments to `Schedule.replay`."""

    position: int
    share: float


@dataclass(frozen=True)
class RestoreSavedState(Action):
    """Load the saved state once more, since the setup may have changed it, and then free it."""


@dataclass(frozen=True)
class DropSavedState(Action):
    """Free the saved state."""


@dataclass(frozen=True)
class Finish(Action):
    """Confirm the final model, and keep a copy for `LoadGlobalModel`."""


@dataclass(frozen=True)
class Leave(Action):
    """Tell the node that this worker takes no more steps."""


@dataclass(frozen=True)
class Warn(Action):
    """Tell the user, once."""

    message: str
