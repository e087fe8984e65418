"""What the adapters of frameworks share."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from .._errors import ProgramError
from .loader import Loader
from .loop import Loop


class StepCount:
    """A framework's count of steps as a scheduler, so that it is kept and follows the run like one.

    read, write  get and set the count
    """

    def __init__(self, read: Callable[[], int], write: Callable[[int], Any]) -> None:
        self._read = read
        self._write = write

    @property
    def last_epoch(self) -> int:
        return self._read()

    def step(self) -> None:
        self._write(self._read() + 1)

    def state_dict(self) -> list[int]:
        return [self._read()]

    def load_state_dict(self, state: list[int]) -> None:
        self._write(state[0])


class Attributes:
    """Those attributes of an object that it has, as a part that is kept."""

    def __init__(self, owner: Any, names: Iterable[str]) -> None:
        self._owner = owner
        self._names = [name for name in names if hasattr(owner, name)]

    def state_dict(self) -> dict[str, Any]:
        values = {name: getattr(self._owner, name) for name in self._names}
        # Metrics are often numbers of NumPy.
        return {name: value.item() if hasattr(value, "item") else value for name, value in values.items()}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        for name in self._names:
            setattr(self._owner, name, state[name])


class Fit:
    """One call of a framework's training function, as a loop over the run's epochs.

    count       the script's number of epochs in this call; None if it has none, and takes the rest of the run
    accumulate  the number of batches for each step of the optimizer

    Attributes:
        loader: What the framework must iterate. The adapter sets its `batches`.
        epochs: The number of the run's epochs in this call.
        steps: The number of the run's steps in this call.
        epoch: The current one, from 0; None before `begin` and after the last.
    """

    def __init__(self, loop: Loop, count: int | None, accumulate: int) -> None:
        if count is not None:
            # Only for its warning: the framework numbers the epochs itself.
            loop.epoch_numbers(range(count))
        epochs = loop.machine.plan_phase(count)
        self.steps = loop.machine.clock.start(epochs.stop) - loop.machine.clock.start(epochs.start)
        self.loop = loop
        self.epochs = len(epochs)
        self.loader = Loader(loop, (), accumulate)
        self.loader.ends_with_pass = True
        self.epoch: int | None = None

    def reject_own_model(self, option: str) -> None:
        """Refuses an option that replaces the final model. A run that has begun with it ends with the global one."""
        if self.loop.begins_run:
            raise ProgramError(
                f"with {option}, each site would end with a model of its own in place of the global one: leave it out. "
                "byzsgd export --best gives the run's best model"
            )

    def begin(self, parts: Iterable[Any], watchers: list[Any]) -> None:
        """Begins the first epoch, or after a restart the one that was interrupted.

        Both `parts` and `watchers` are kept. The latter count the epochs in which a metric has not improved.
        """
        self._indices = self.loop.epochs(self.epochs, [part for part in parts if part is not None], watchers)
        self.epoch = next(self._indices, None)

    def next_epoch(self) -> None:
        """Begins the next epoch if the current one is complete."""
        if not self.loop.machine.remaining_steps:
            self.epoch = next(self._indices, None)

    def end(self) -> None:
        """Ends the loop, perhaps early, and gives the module the global model, whatever a callback has loaded."""
        self.next_epoch()
        self._indices.close()
        self.loop.complete_phase()


@contextlib.contextmanager
def replaced(owner: Any, **attributes: Any) -> Iterator[None]:
    """Gives attributes of `owner` other values for a while."""
    with contextlib.ExitStack() as changes:
        for name, value in attributes.items():
            changes.callback(setattr, owner, name, getattr(owner, name))
            setattr(owner, name, value)
        yield
