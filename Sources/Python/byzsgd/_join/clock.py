"""Divides a run into a script's epochs."""

from __future__ import annotations

from dataclasses import dataclass

from .._errors import ProgramError


@dataclass
class Clock:
    """Where each epoch of a script begins. An epoch is the same share of the run at every site.

    Positions count the steps of the optimizer in the whole run. With 10 steps and 3 epochs, these begin at 0, 3 and 6.

    Attributes:
        steps: The length of the run.
        epochs: The number of epochs in all loops of the script; None while it is unknown.
        origin: An epoch and its position, from which on epochs are equally long. It moves if a loop ends early.
    """

    steps: int
    epochs: int | None
    origin: tuple[int, int] = (0, 0)

    def start(self, epoch: int) -> int:
        """The position of the epoch's first step."""
        assert self.epochs
        first, position = self.origin
        return position + max(0, epoch - first) * (self.steps - position) // max(1, self.epochs - first)

    def steps_with(self, epoch_steps: int) -> int:
        """The length of a run in which each epoch from `origin` on has so many steps."""
        assert self.epochs
        first, position = self.origin
        return position + (self.epochs - first) * epoch_steps

    @property
    def epoch_steps(self) -> int:
        """The length of the longest remaining epoch."""
        if self.epochs is None:
            raise ProgramError(
                "len(loader) depends on the number of epochs, which is not known yet: pass it as in "
                "byzsgd.join(model, epochs=10)"
            )
        first, position = self.origin
        return max(1, -(-(self.steps - position) // max(1, self.epochs - first)))
