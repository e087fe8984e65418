"""A worker with a PyTorch model. `train` and `join` are two loops over it."""

from __future__ import annotations

import math
import sys
from collections.abc import Iterable
from typing import Any

import torch

from .._errors import ProgramError, warn
from .._model.generators import Generators
from .._model.network import Network
from .._model.site_buffers import SiteBuffers
from .._node.messages import GradientRequest
from .parts import Part, StateFiles
from .schedule import Schedule
from .weight_copies import WeightCopies

# How often a process may reset the optimizer before it ends.
MAX_RESETS = 20


class Runtime:
    """What a worker has beside the global model: its random numbers, and all that it keeps for a restart.

    Attributes:
        generators: The worker's random numbers.
        buffers: Only until the end of a run's first step.
        schedules: The schedulers among the kept parts.
        progress: What the loop has passed to `save` before the restart; None if there is no state that fits.
        resets: How often this process has reset the optimizer.
        is_rescheduled: Whether the program or the run has changed since, so that schedules are made anew.
    """

    def __init__(self, network: Network, request: GradientRequest) -> None:
        self.network = network
        self.generators = Generators(request)
        self.schedules: list[Schedule] = []
        # The parts of each call of `keep`.
        self._groups: list[list[Part]] = []
        self._length = [request.steps, request.full_local_steps]
        self._weight_copies: list[WeightCopies] = []
        network.weight_copies = lambda: [pair for copies in self._weight_copies for pair in copies.pairs()]
        # The further batches of an attack have no state that matters.
        self._files = StateFiles(None if request.draw else request.state, network.changing_elements)
        self._saves = not request.follows
        self._trains = not request.is_final and not request.stays_at_site
        self._saved, is_damaged = self._files.read(request.step, with_final=request.is_final and request.stays_at_site)
        self.resets = int(is_damaged and not self._saved)
        self.progress = self._saved and self._saved["progress"]
        self.is_rescheduled = False
        # The parts that have got their whole saved state, with that state.
        self._restored: list[tuple[Part, Any]] = []
        is_watched = request.begins_run and not request.draw and not request.privacy
        self.buffers = SiteBuffers(network, request.parameters) if is_watched else None
        if self._saved:
            self.restore_local()
            if self._saved.get("length") != self._length:
                self.reschedule("the run has another length than before")
        elif network.local and request.step and self._trains:
            # The run may have gone back behind all saved states. A worker without any has joined late.
            later, is_damaged = self._files.read(sys.maxsize, with_final=True)
            if later or is_damaged:
                self._load_local(later["local"] if later else {})

    def begin(self, request: GradientRequest) -> None:
        """Gives the module the request's model."""
        use_threads(request.threads)
        self.network.load(request.parameters)
        if request.is_final:
            self.save_final(request.step)

    def check(self, request: GradientRequest) -> None:
        """Raises an error if the model has what a run cannot keep. Call it at the end of every request."""
        if self.buffers:
            self.buffers.check()
            self.buffers = None
        self.network.check(request)

    def save_final(self, step: int) -> None:
        """Saves the local tensors that belong to the final model, that of `step`, for `export` and `evaluate`."""
        if self.network.local and self._trains and self.wants_save(is_checkpoint=True):
            state = {"parts": [], "local": self.network.local, "length": self._length, "progress": None}
            self._files.write(state, step, is_checkpoint=False, is_final=True)

    def keep(self, values: Iterable[Any], position: int) -> None:
        """Saves the states of these objects from now on, and loads them after a restart.

        Args:
            values: Objects with `state_dict` and `load_state_dict`. Those that are kept already are ignored.
            position: The step of the optimizer in the run at which new schedulers begin.
        """
        kept = {id(part.value) for part in self._parts}
        parts = [
            Part(value) for identity, value in {id(value): value for value in values}.items() if identity not in kept
        ]
        schedules = {part: Schedule(part.scheduler, position) for part in parts if part.scheduler}
        # The program may not have come to these parts before the restart.
        if self._saved and len(self._groups) < len(self._saved["parts"]):
            self._restore(parts, schedules, self._saved["parts"][len(self._groups)])
        self._groups.append(parts)
        self.schedules += schedules.values()
        self._weight_copies += [WeightCopies(each) for part in parts if part.is_optimizer for each in part.owners]
        self._reset_weight_copies()

    def reschedule(self, reason: str) -> None:
        """Prefers the program's schedules to the saved ones, in the parts that are kept from now on."""
        warn(f"{reason}, so the program's present schedules are advanced to the run's step")
        self.is_rescheduled = True

    def write_change(self, request: GradientRequest) -> None:
        """Writes how far the optimizer has moved the model. If that is not finite, the optimizer is reset."""
        self.network.write(request.result, moved_from=request.parameters)
        for copies in self._weight_copies if self.network.is_checked else ():
            copies.find()
        # Unlike np.isfinite, this needs no array of the model's size.
        if math.isfinite(request.result.flat.min()) and math.isfinite(request.result.flat.max()):
            return
        for part in self._parts:
            part.reset()
        is_kept = any(part.is_optimizer for part in self._parts)
        self._note_reset(
            "the parameters became infinite or NaN, and are not used: "
            "unless the run is attacked, check the data and the learning rate"
            + ("" if is_kept else ", and pass the optimizer to run.epochs, so that it can be reset")
        )

    def wants_save(self, is_checkpoint: bool) -> bool:
        """Whether it is time to call `save`."""
        return self._saves and self._files.is_due(is_checkpoint)

    def save(self, step: int, is_checkpoint: bool, progress: dict[str, Any]) -> None:
        """Saves the state with which `step` of the run begins. A restarted loop finds `progress` again."""
        schedules = {id(schedule.scheduler): schedule.saved() for schedule in self.schedules}
        state = {
            "parts": [
                [{**part.saved(), "schedule": schedules.get(id(part.scheduler))} for part in group]
                for group in self._groups
            ],
            "local": {name: tensor.detach() for name, tensor in self.network.local.items()},
            # A script may have unfrozen layers in an epoch that it does not repeat.
            "unfrozen": [name for name, tensor in self.network.trained.items() if tensor.requires_grad],
            "weight_copies": [list(copies.names) for copies in self._weight_copies],
            "length": self._length,
            "progress": progress,
        }
        self._files.write(state, step, is_checkpoint)

    def restore_unfrozen(self) -> None:
        """Lets those tensors be trained that were when the state was saved."""
        for name, tensor in self.network.trained.items():
            tensor.requires_grad_(name in self._saved["unfrozen"])

    @property
    def _parts(self) -> list[Part]:
        return [part for group in self._groups for part in group]

    def restore_local(self) -> None:
        """Gives the local tensors their saved values."""
        self._load_local(self._saved["local"])

    def _load_local(self, values: dict[str, Any]) -> None:
        for name, tensor in self.network.local.items():
            saved = values.get(name)
            if isinstance(saved, torch.Tensor) and saved.shape == tensor.shape:
                tensor.detach().copy_(saved)
            elif tensor.requires_grad or name in self.network.layout.chosen_local:
                raise ProgramError(
                    f"the saved state is damaged, or has no local tensor {name} of this shape, so its training would "
                    f"be lost: restore the program or {self._files.directory}. To train the local layers anew, delete "
                    "the files state-*, recent-* and final-* there"
                )

    def end_restart(self, restores_again: bool) -> None:
        """Frees the saved state. With `restores_again`, it first undoes what the program has done to the parts."""
        for part, state in self._restored if restores_again else ():
            part.restore(state, keeps_settings=False)
            self._reset_weight_copies()
        self._saved = None
        self._restored = []

    def _reset_weight_copies(self) -> None:
        """Saved copies are those of an earlier model."""
        for copies, names in zip(self._weight_copies, self._saved.get("weight_copies", ()) if self._saved else ()):
            copies.names = set(names)
            for tensor, copy in copies.pairs():
                copy.detach().copy_(tensor.detach())

    def _restore(self, parts: list[Part], schedules: dict[Part, Schedule], saved: Any) -> None:
        # All parts or none: a scheduler's state has the rates of its optimizer, and the reverse.
        try:
            if [each["kind"] for each in saved] != [part.kind for part in parts]:
                raise ValueError("it is that of other types of objects, or of other parameters")
            if change := next(filter(None, map(Part.change_since, parts, saved)), None):
                self.reschedule(change)
            # What a metric has decided cannot be computed again.
            follows_metric = any(schedule.follows_metric for schedule in schedules.values())
            is_anew = bool(change) or self.is_rescheduled and not follows_metric
            for part, state in zip(parts, saved):
                part.restore(state, keeps_settings=is_anew)
                if part in schedules:
                    position, pace, moves = state["schedule"]
                    schedules[part].restore(position, pace, moves, is_anew)
            self._restored += [] if is_anew else zip(parts, saved)
        except (AttributeError, KeyError, RuntimeError, TypeError, ValueError) as error:
            self._saved = None
            self.progress = None
            for part in parts:
                part.reset()
            self._note_reset(f"the saved state does not fit the program ({error})")

    def _note_reset(self, reason: str) -> None:
        self.resets += 1
        if self.resets > MAX_RESETS:
            raise ProgramError(f"the optimizer was reset {MAX_RESETS} times; the last time, {reason}")
        warn(f"the optimizer is reset, because {reason}")


def use_threads(count: int) -> None:
    """Lets PyTorch compute on the node's share of the cores."""
    if torch.get_num_threads() != count:
        torch.set_num_threads(count)
