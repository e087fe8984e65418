"""The files in which a worker's program keeps its state.

A state belongs to a step of the run. A run can resume below the newest one, so the states of several steps are kept.
"""

from __future__ import annotations

import contextlib
import os
import re
from collections.abc import Callable
from typing import BinaryIO

from .._errors import warn

# How many files of each kind are kept. A `state` is saved with a checkpoint, a `recent` one at any other step.
# A `final` one has only the local tensors after the last step, so no worker continues from it.
KEPT = {"state": 3, "recent": 2, "final": 1}


def saved_states(directory: str | None, last: int, with_final: bool = False) -> list[tuple[int, str]]:
    """The steps and the file names of the states up to step `last`, the newest first."""
    kinds = "|".join(kind for kind in KEPT if with_final or kind != "final")
    matches = [re.fullmatch(rf"(?:{kinds})-(\d{{1,18}})", name) for name in os.listdir(directory)] if directory else []
    return sorted(((int(match[1]), match[0]) for match in matches if match and int(match[1]) <= last), reverse=True)


def save_state(
    directory: str, step: int, is_checkpoint: bool, write: Callable[[BinaryIO], object], is_final: bool = False
) -> None:
    """Saves the state with which `step` begins, and removes old ones. A failure is a warning."""
    kind = "final" if is_final else "state" if is_checkpoint else "recent"
    new = os.path.join(directory, "new")
    try:
        # Removes an existing file, which may be a link if the run directory comes from another person.
        with contextlib.suppress(FileNotFoundError):
            os.unlink(new)
        with open(new, "xb") as file:
            write(file)
            file.flush()
            os.fsync(file.fileno())
        os.replace(new, os.path.join(directory, f"{kind}-{step}"))
        same = [name for _, name in saved_states(directory, step, is_final) if name.startswith(kind)]
        for name in same[KEPT[kind] :]:
            os.unlink(os.path.join(directory, name))
    # PyTorch raises RuntimeError if the disk is full. ValueError means that the state cannot be saved.
    except (OSError, RuntimeError, ValueError) as error:
        warn(f"cannot save the worker's state in {directory}, so a restart will lose it: {error}")
