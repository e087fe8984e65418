"""What a worker keeps for a restart: the states of its optimizers and schedulers, and its local tensors."""

from __future__ import annotations

import time
from collections.abc import Mapping
from typing import Any

import torch

from .._errors import ProgramError, log, warn
from .._files import open_within
from .._model import safetensors
from .._model.tensors import describe
from .._node.state_files import save_state, saved_states
from .schedule import counters

# The share of the time that a worker may spend on saving its state between checkpoints.
SAVING_SHARE = 0.02


class StateFiles:
    """The states in a worker's directory.

    directory  None if nothing is saved
    elements   the number of elements of the model's tensors that change
    """

    def __init__(self, directory: str | None, elements: int) -> None:
        self.directory = directory
        # In bytes: 256 numbers for each element. LBFGS needs 200.
        self.limit = (16 << 20) + 1024 * elements
        self._save_after = 0.0

    def read(self, step: int, with_final: bool = False) -> tuple[Any, bool]:
        """The newest state of `step` or an earlier one, or None; and whether a newer one is damaged."""
        if self.directory is None:
            return None, False
        is_damaged = False
        for saved, name in saved_states(self.directory, step, with_final):
            try:
                with open_within(self.directory, name, limit=self.limit) as file:
                    state = safetensors.read_state(file)
                if not isinstance(state, dict) or not {"parts", "local", "progress"} <= state.keys():
                    raise safetensors.Malformed("it does not contain a worker's state")
            except (OSError, safetensors.Malformed) as error:
                warn(f"cannot use the saved state {name}: {error}")
                is_damaged = True
                continue
            if not with_final:
                log(f"continues at step {step} with the state of step {saved}")
            return state, is_damaged
        return None, is_damaged

    def is_due(self, is_checkpoint: bool) -> bool:
        return self.directory is not None and (is_checkpoint or time.monotonic() >= self._save_after)

    def write(self, state: dict[str, Any], step: int, is_checkpoint: bool, is_final: bool = False) -> None:
        """Saves the state with which `step` begins."""
        assert self.directory
        start = time.monotonic()
        save_state(
            self.directory, step, is_checkpoint, lambda file: safetensors.write_state(file, state, self.limit), is_final
        )
        now = time.monotonic()
        self._save_after = now + (now - start) / SAVING_SHARE


class Part:
    """An object whose state is kept, such as an optimizer, with what identifies it after a restart."""

    def __init__(self, value: Any) -> None:
        if not (hasattr(value, "state_dict") and hasattr(value, "load_state_dict")):
            raise ProgramError(
                f"{describe(value)} has no state_dict and load_state_dict, so a restarted worker cannot continue with "
                "it" + ("; for a loader, write loader = run.loader(loader)" if hasattr(value, "__iter__") else "")
            )
        self.value = value
        # Accelerate and Lightning wrap optimizers and schedulers.
        self.is_optimizer = isinstance(value, torch.optim.Optimizer)
        inner = getattr(value, "optimizer" if self.is_optimizer else "scheduler", value)
        self.name = type(inner).__name__
        if self.is_optimizer and any("train_mode" in group for group in value.param_groups):
            raise ProgramError(
                f"{self.name} trains with other weights than its eval() gives the model, as schedule-free optimizers "
                "do, but servers get only the training weights: use one such as AdamW, with a schedule that decays to 0"
            )
        self.scheduler = inner if not self.is_optimizer and counters(inner) else None
        groups = value.param_groups if self.is_optimizer else map(vars, counters(inner))
        self.settings = [numbers_in(group) for group in groups]

    @property
    def kind(self) -> list[Any]:
        """What a saved state must have in common with this part. PyTorch loads that of any other without an error."""
        groups = self.value.param_groups if self.is_optimizer else []
        return [self.name, [[list(tensor.shape) for tensor in group["params"]] for group in groups]]

    def saved(self) -> dict[str, Any]:
        states = [without_functions(each.state_dict()) for each in self.owners]
        return {"kind": self.kind, "settings": self.settings, "states": states}

    def change_since(self, saved: dict[str, Any]) -> str | None:
        """An initial setting, such as the learning rate, that the program has changed since it saved that state."""
        for before, now in zip(saved["settings"], self.settings):
            for name in now:
                if name in before and before[name] != now[name]:
                    return f"the initial {name} of {self.name} has changed from {before[name]} to {now[name]}"
        return None

    def restore(self, saved: dict[str, Any], keeps_settings: bool) -> None:
        """Loads a saved state. With `keeps_settings`, an optimizer gets only its moments, and a scheduler nothing."""
        if keeps_settings and self.scheduler:
            return
        inner = self.owners[:-1]
        shares = [each.param_groups is self.value.param_groups for each in inner]
        for each, state in zip(self.owners, saved["states"]):
            now = each.state_dict()
            is_partial = keeps_settings and self.is_optimizer
            each.load_state_dict({**now, "state": state["state"]} if is_partial else like(now, state))
        # load_state_dict has replaced the groups.
        for each, is_shared in zip(inner, shares):
            if is_shared:
                each.param_groups = self.value.param_groups

    def reset(self) -> None:
        """Lets an optimizer forget its moments."""
        for each in self.owners if self.is_optimizer else ():
            each.state.clear()

    @property
    def owners(self) -> list[Any]:
        """The optimizers that the part contains, as in sharpness-aware minimisation, and then the part."""
        if not self.is_optimizer:
            return [self.value]
        inner = [each for each in vars(self.value).values() if isinstance(each, torch.optim.Optimizer)]
        return [each for each in inner if each.state is not self.value.state] + [self.value]


def numbers_in(group: Mapping[str, Any]) -> dict[str, Any]:
    """The public settings that are numbers or lists of numbers."""

    def is_simple(value: Any) -> bool:
        values = value if isinstance(value, (list, tuple)) else [value]
        return all(isinstance(each, (int, float)) and each == each for each in values)

    return {
        name: list(value) if isinstance(value, (list, tuple)) else value
        for name, value in group.items()
        if is_simple(value) and not name.startswith("_")
    }


def without_functions(state: Any) -> Any:
    """A state without the functions that the program makes again, such as that of OneCycleLR."""
    if isinstance(state, Mapping):
        return {name: without_functions(value) for name, value in state.items() if not callable(value)}
    return [without_functions(value) for value in state] if isinstance(state, list) else state


def like(now: Any, saved: Any) -> Any:
    """The saved state with the functions and the types of dictionaries of the present one, such as a Counter."""
    if isinstance(now, list) and isinstance(saved, list) and len(now) == len(saved):
        return [like(*pair) for pair in zip(now, saved)]
    if not isinstance(now, dict) or not isinstance(saved, dict):
        return saved
    result = now.copy()
    for name in [name for name, value in now.items() if not callable(value)]:
        del result[name]
    for name, value in saved.items():
        result[name] = like(now.get(name), value)
    return result
