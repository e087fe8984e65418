"""A scheduler that follows the run's step."""

from __future__ import annotations

import inspect
from typing import Any


def counters(scheduler: Any) -> list[Any]:
    """The scheduler and those that it combines, as far as they count their steps; empty for other objects."""
    combined = [each for part in getattr(scheduler, "_schedulers", ()) for each in counters(part)]
    return [scheduler] * (hasattr(scheduler, "last_epoch") and hasattr(scheduler, "step")) + combined


class Schedule:
    """A scheduler, and how far it has come.

    Attributes:
        position: The step of the optimizer in the run that it has reached.
        pace: How many steps it takes with each step of the optimizer. It is 0 until it has moved in two consecutive
            steps, and so always for a schedule by epoch.
        follows_metric: Whether it reacts to a metric, as ReduceLROnPlateau does. Then it is never advanced.
        lost_moves: The steps that it had taken before a restart, if the program has made it anew with other settings.
    """

    def __init__(self, scheduler: Any, position: int) -> None:
        self.scheduler = scheduler
        self.position = position
        self.pace = 0
        self.lost_moves = 0
        self.follows_metric = "metrics" in inspect.signature(scheduler.step).parameters
        self._first = self._count
        self.forget_moves()

    @property
    def _count(self) -> int:
        return next((int(each.last_epoch) for each in counters(self.scheduler)), 0)

    def saved(self) -> list[int]:
        """The arguments of `restore`."""
        return [self.position, self.pace, self._count - self._first]

    def restore(self, position: int, pace: int, moves: int, is_anew: bool) -> None:
        """Continues after a restart. Unless the scheduler `is_anew`, it has got its saved state."""
        self.pace = pace
        if is_anew:
            self.lost_moves = moves
        else:
            self.position = position
        self.forget_moves()

    def replay(self, position: int, share: float) -> None:
        """Advances a scheduler that was made anew: by step to `position`, and otherwise by a share of its old steps."""
        if self.lost_moves and self.pace:
            self.advance(position, self.pace)
        else:
            self.move(round(share * self.lost_moves))
        self.lost_moves = 0

    def forget_moves(self) -> None:
        """What has moved the scheduler until now says nothing about its pace."""
        self._seen = self._count
        self._has_moved = False

    def follow(self, position: int) -> None:
        """The optimizer has taken a step, and the script continues at `position`."""
        moves = self._count - self._seen
        if moves > 0 and self._has_moved:
            self.pace = moves
        self.position += 1
        # One that no longer moves belongs to an earlier phase.
        if moves > 0 and self.pace:
            self.advance(position, self.pace)
        self._seen = self._count
        self._has_moved = moves > 0

    def advance(self, position: int, pace: int = 1) -> None:
        """Takes the scheduler's steps up to `position`, `pace` for each step of the optimizer."""
        self.move(pace * (position - self.position))
        self.position = max(position, self.position)

    def move(self, count: int) -> None:
        """Takes so many of the scheduler's steps."""
        for _ in range(0 if self.follows_metric else count):
            self.scheduler.step()
        self._seen = self._count
