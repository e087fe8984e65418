"""Drives `LoopMachine`: passes it the calls of a script and the requests of the node, and performs its actions."""

from __future__ import annotations

import contextlib
import copy
import dataclasses
import os
from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from typing import Any

import torch
from torch.utils.data import RandomSampler, WeightedRandomSampler

from .._data.alignment import Alignment
from .._data.names import Names, classes_of, misnumbered
from .._errors import ProgramError, log, warn
from .._model import generators
from .._model.calls import Caller
from .._model.data_check import measure_data
from .._model.examples import Examples
from .._model.frozen import Fingerprint
from .._model.network import Network, copies
from .._model.outside import check_trained, tensors_outside
from .._node.bridge import Bridge
from .._node.labels import LabelExchange, LogitSample
from .._node.messages import EvaluationRequest, GradientAnswer, GradientRequest, fields_of
from .._node.metrics import mean_loss
from .._worker.runtime import Runtime
from . import actions, testing
from .budget import check_budget
from .clock import Clock
from .global_model import GlobalModel
from .machine import OWN_RESUMING, LoopMachine, RunStep


@dataclasses.dataclass
class PendingAnswer:
    """The node's current request, and what is known of its answer."""

    request: GradientRequest
    validation: dict[str, Any] | None = None
    losses: list[Any] = dataclasses.field(default_factory=list)
    measured: dict[str, Any] | None = None


class Loop:
    """The tensors, files and connection of a script's training loop. Its machine makes all decisions.

    Attributes:
        loaders: The results of `run.loader` whose positions are saved.
        global_model: The model of the last exchange.
        steps_alone: How many steps the script takes without a run, if its framework says so; otherwise None.
        unread_stream: What identifies the last stream that was made in an epoch, and not read to its end.
        stays_at_site: Whether the site trains alone for comparison.
        begins_run: As in the node's first request.
        labels: For `run.adjust`.
    """

    def __init__(
        self,
        network: Network,
        first: GradientRequest,
        requests: Iterator[GradientRequest | EvaluationRequest],
        epochs: int | None,
        validate: Callable[[], Any] | None,
    ) -> None:
        self.runtime = Runtime(network, first)
        progress = self.runtime.progress
        saved = actions.Progress(**fields_of(actions.Progress, progress)) if progress else None
        self.machine = LoopMachine(Clock(first.steps, epochs), run_step(first), saved)
        self.loaders: list[Any] = []
        self.steps_alone: int | None = None
        self.unread_stream: object = None
        self.stays_at_site = first.stays_at_site
        self.begins_run = first.begins_run
        self.labels = LabelExchange()
        # The same number as it follows from the length of the first loader.
        self._steps_by_loader: int | None = None
        # The examples of the first loader in the latest epoch, which are the worker's weight in `fedavg`.
        self._training_examples: int | None = None
        # The start, stop and step of the epochs' numbers, for each loop that the script has begun.
        self._ranges: list[list[int]] = []
        # The tensors outside of the model on which the loss has depended, such as those of a teacher.
        self._outside: list[tuple[torch.Tensor, Fingerprint]] = []
        # What `run.compare` has got.
        self._compared: tuple[Caller, Examples] | None = None
        self._worker = first.worker
        self._bridge = Bridge.open()
        self._requests = requests
        self._validate = validate
        self.runtime.generators.join()
        # The script may load its validation data after `join`.
        self._pending = self._accept(dataclasses.replace(first, validates=False))
        self._perform(self.machine.start())
        # A script without `epochs` and `loader` does not say when its first step begins.
        trained = [tensor for tensor in network.trained.values() if tensor.requires_grad]
        self._hooks = [tensor.register_hook(lambda _: self.runtime.generators.begin_training()) for tensor in trained]

    def keep(self, parts: Iterable[Any]) -> None:
        """As `Runtime.keep`, for parts that begin with the next loop."""
        parts = list(parts)
        optimizers = [part for part in parts if isinstance(part, torch.optim.Optimizer)]
        tensors = [tensor for each in optimizers for group in each.param_groups for tensor in group["params"]]
        check_trained(self.runtime.network.module, [tensor for tensor in tensors if tensor.requires_grad])
        if self.runtime.buffers:
            self.runtime.buffers.begin_training()
        self.runtime.keep(parts, self.machine.schedule_start)
        if self.runtime.progress is None:
            self.machine.reject_saved_state()

    def compare(self, data: Any, loss: Any) -> None:
        """As `run.compare`."""
        origin = "the data of run.compare"
        names = self._bridge.names or Names()
        examples = Examples(data, origin, alignment=Alignment(origin, names, None))
        self._compared = Caller(self.runtime.network.module, loss), examples
        # After a step, the module no longer has the global model. The next request asks again.
        if not self._pending.losses and not self.machine.has_ended:
            self._pending.measured = self._measure_data(self._pending.request)

    def _measure_data(self, request: GradientRequest) -> dict[str, Any] | None:
        if not request.data_check or not self._compared:
            return None
        return measure_data(self.runtime.network, *self._compared, request)

    def epoch_numbers(self, numbers: range) -> range:
        """The numbers of the epochs in the script's next loop, for which it has asked with `numbers`.

        They differ if a restarted script leaves out its first epochs, which the run would skip a second time.
        """
        saved = (self.runtime.progress or {}).get("ranges", [])[len(self._ranges) :]
        previous = range(*saved[0]) if saved else numbers
        # Without a saved state, only the number of the first epoch shows it. Scripts count from 0 or from 1.
        begins_late = not saved and not self._ranges and numbers.start > 1
        if len(numbers) < len(previous) or begins_late:
            self.warn_of_own_resuming()
            if (numbers.stop, numbers.step) == (previous.stop, previous.step):
                numbers = previous
        self._ranges.append([numbers.start, numbers.stop, numbers.step])
        return numbers

    def warn_of_own_resuming(self) -> None:
        """The script skips epochs itself. That is harmless at the start of a run."""
        if self.machine.is_restarted:
            warn(f"the script skips epochs itself after its restart. {OWN_RESUMING}")

    def epochs(self, count: int, parts: Iterable[Any], watchers: Sequence[Any] = ()) -> Generator[int]:
        """Yields the index of each epoch in this loop, from the one in which the state was saved.

        `watchers` count the epochs in which a metric has not improved. Missed epochs all have the same model, and are
        hidden from them.
        """
        machine = self.machine
        self._worker.remembers_shares = False
        epochs = machine.plan_phase(count)
        if self.runtime.progress and self.runtime.progress["epochs"] != machine.clock.epochs:
            self.runtime.reschedule("the script has another number of epochs than before")
        self.keep([*parts, *watchers])
        try:
            self._perform(machine.begin_phase(epochs, self.runtime.is_rescheduled))
            while machine.epoch:
                self.runtime.generators.begin_training()
                with self._hidden_from(watchers) if machine.epoch.is_missed else contextlib.nullcontext():
                    yield machine.epoch.number - epochs.start
                if machine.remaining_steps:
                    self.check_budget(machine.epoch.steps)
                self._perform(machine.end_epoch())
        finally:
            machine.end_phase()

    def complete_phase(self) -> None:
        """A loop over `run.epochs` has come to its end."""
        self._perform(self.machine.complete_phase())

    def check_budget(self, epoch_steps: int | None, batches: Any = None) -> None:
        """As `budget.check_budget`, for a script whose current epoch has so many steps alone, if that is known."""
        if steps := self.steps_alone or epoch_steps and self.machine.clock.steps_with(epoch_steps):
            check_budget(self.runtime.network, self._pending.request, steps, batches)

    def begin_batches(self, batches: Any, steps_of_pass: int | None) -> None:
        """A loader begins to yield the batches of the epoch. Without a run, it would have so many steps."""
        self._check_classes(batches)
        if not self.machine.has_loader or not self._training_examples:
            self._training_examples = count_examples(batches) or self._training_examples
        self.check_budget(steps_of_pass, batches)
        for schedule in self.runtime.schedules:
            schedule.forget_moves()
        if self._steps_by_loader is None and steps_of_pass and self.machine.clock.epochs:
            self._steps_by_loader = self.machine.clock.epochs * steps_of_pass

    def begin_batch(self) -> None:
        """A loader is about to yield a batch."""
        self._perform(self.machine.begin_batch())

    def step(self, loss: Any) -> None:
        """Counts a step of the optimizer, and exchanges the model if it is time."""
        self.runtime.generators.begin_training()
        if self.machine.remaining_steps and not self.machine.has_loader:
            self.check_budget(epoch_steps=1)
        if self.runtime.network.is_checked and not self._pending.losses:
            self._watch_outside(loss)
        self._perform(self.machine.step(), loss)

    def _watch_outside(self, loss: Any) -> None:
        """Rejects tensors outside of the model that change, also if the script has not named their optimizer."""
        module = self.runtime.network.module
        check_trained(module, [tensor for tensor, known in self._outside if not known.fits(tensor)])
        self._outside = [(tensor, Fingerprint(tensor)) for tensor in tensors_outside(module, loss) if tensor.numel()]

    def leave(self) -> None:
        """Tells the node that this worker takes no more steps, unless the run has ended."""
        self._perform(self.machine.leave())

    def _perform(self, requested: list[actions.Action], loss: Any = None) -> None:
        for action in requested:
            if isinstance(action, actions.CountLoss):
                self._pending.losses.append(loss.detach() if isinstance(loss, torch.Tensor) else loss)
            elif isinstance(action, actions.AdvanceSchedules):
                for schedule in self.runtime.schedules:
                    schedule.follow(action.position)
            elif isinstance(action, actions.SendChange):
                self._send_change()
                self._receive()
            elif isinstance(action, actions.LoadGlobalModel):
                self.global_model.load()
            elif isinstance(action, actions.SetChangeAside):
                self.global_model.set_change_aside()
            elif isinstance(action, actions.TakeChangeBack):
                self.global_model.take_change_back()
            elif isinstance(action, actions.SaveState):
                self._save(action)
            elif isinstance(action, actions.SeekSavedEpoch):
                self._seek(action)
            elif isinstance(action, actions.RestoreSavedState):
                self._restore()
            elif isinstance(action, actions.DropSavedState):
                self.runtime.end_restart(restores_again=False)
            elif isinstance(action, actions.Finish):
                self._finish()
            elif isinstance(action, actions.Leave):
                self._leave()
            else:
                assert isinstance(action, actions.Warn), action
                # A request that measures the script's length does not have the steps of a run.
                warn(action.message, prints=not self._pending.request.measures_length)

    # The script's data

    def _check_classes(self, batches: Any) -> None:
        own = classes_of(batches)
        common = self._bridge.names.classes if self._bridge.names else []
        if common and (wrong := misnumbered(own, common)):
            raise ProgramError(
                f"the loader's data set numbers its classes otherwise than the run: {wrong}. Number them by the list "
                "that byzsgd.join gets, for example with target_transform="
            )
        # The shares of one data set have the same classes.
        worker = self._worker
        is_shared = worker.count == 1 or worker.examples and worker.partition[0] != "own"
        if own and not common and not is_shared:
            raise ProgramError(
                "the loader's data set numbers its own classes, so one number could mean another class at each site: "
                "pass the list of all sites' classes to byzsgd.join, as in classes=['cat', 'dog']"
            )

    # The node

    def _accept(self, request: GradientRequest) -> PendingAnswer:
        if request.poison:
            raise ProgramError(f"the fault {request.poison.kind} needs the examples, which only the script knows")
        self.runtime.begin(request)
        self.global_model: GlobalModel = GlobalModel(self.runtime.network, request.parameters)
        self.labels.weights = request.class_weights
        self.labels.offsets = request.logit_offsets
        self.labels.logits = LogitSample(request.needs_logits)
        pending = PendingAnswer(request, measured=self._measure_data(request))
        if request.validates and self._validate:
            network = self.runtime.network
            with network.using(copies(network.local)):
                pending.validation = testing.validate(network, self._validate, request.worker.seed)
            network.load(request.parameters)
        return pending

    def _send_change(self) -> None:
        pending = self._pending
        self.runtime.write_change(pending.request)
        self.runtime.check(pending.request)
        self.labels.check_use()
        single_steps = None if self.machine.has_loader else self.machine.clock.epochs
        alone = self.steps_alone or self._steps_by_loader or single_steps
        # A loop over run.steps has taken its length from this request.
        follows_run = pending.request.measures_length and alone == pending.request.steps
        answer = GradientAnswer(
            loss=mean_loss([float(loss) for loss in pending.losses if loss is not None]),
            validation=pending.validation,
            training_examples=self._training_examples,
            class_counts=self.labels.counts if pending.request.counts_classes else None,
            **self.labels.findings(),
            measured=pending.measured,
            resets=self.runtime.resets,
            steps_alone=None if follows_run else alone,
        )
        self._bridge.answer_gradient(pending.request, answer)
        while self._hooks:
            self._hooks.pop().remove()

    def _receive(self) -> None:
        request = next(self._requests)
        assert isinstance(request, GradientRequest), "the process of a worker's script evaluates for no server"
        self._pending = self._accept(request)
        self._perform(self.machine.receive(run_step(request)))

    def _finish(self) -> None:
        pending = self._pending
        self.global_model = self.global_model.copy()
        self._bridge.answer_with_warnings({"validation": pending.validation} if pending.validation else {})
        if self.stays_at_site:
            # The rest of the script would save this model in place of the global one.
            os._exit(0)

    def _leave(self) -> None:
        machine = self.machine
        log(f"the script leaves the run after {machine.position} of {machine.clock.steps} steps of the optimizer")
        self.global_model = self.global_model.copy()
        self._bridge.answer_with_warnings({"left": True})

    # The saved state

    def _save(self, action: actions.SaveState) -> None:
        if not self.runtime.wants_save(action.is_checkpoint):
            return
        progress = {
            **vars(action.progress),
            "ranges": self._ranges,
            "loaders": [loader.position() for loader in self.loaders],
            "random": generators.snapshot() if self.runtime.generators.is_reproducible else None,
        }
        self.runtime.save(self._pending.request.step, action.is_checkpoint, progress)

    def _seek(self, action: actions.SeekSavedEpoch) -> None:
        self.runtime.restore_unfrozen()
        for loader, saved in zip(self.loaders, self.runtime.progress["loaders"]):
            loader.seek(saved)
        for schedule in self.runtime.schedules:
            schedule.replay(action.position, action.share)

    def _restore(self) -> None:
        self.runtime.restore_local()
        if self.runtime.progress["random"] and self.runtime.generators.is_reproducible:
            generators.restore(self.runtime.progress["random"])
        self.runtime.end_restart(restores_again=True)

    @contextlib.contextmanager
    def _hidden_from(self, watchers: Sequence[Any]) -> Iterator[None]:
        """Keeps an epoch from counting as one without improvement, also for schedulers that follow a metric."""
        plateaus = [schedule.scheduler for schedule in self.runtime.schedules if schedule.follows_metric]
        states = [(part, copy.copy(part.state_dict())) for part in (*plateaus, *watchers)]
        for scheduler in plateaus:
            scheduler.cooldown_counter = 1
        yield
        for part, state in states:
            part.load_state_dict(state)


def run_step(request: GradientRequest) -> RunStep:
    """What the machine needs to know of a request."""
    return RunStep(request.position, request.local_steps, request.saves_state, request.is_final)


def count_examples(batches: Any) -> int | None:
    """The number of examples that a DataLoader draws from; None for a stream, or a loader that may keep it private."""
    # The loaders of Opacus have no fixed batch size.
    if getattr(batches, "batch_size", None) is None:
        # The loader of Hugging Face's Trainer keeps its batch size and its sampler in a batch sampler.
        batches = getattr(batches, "batch_sampler", None)
    if getattr(batches, "batch_size", None) is None:
        return None
    try:
        sampler = batches.sampler
        # The length of these two is the number of draws, which the script chooses.
        if isinstance(sampler, WeightedRandomSampler):
            return int(sampler.weights.count_nonzero())
        if isinstance(sampler, RandomSampler):
            return len(sampler.data_source)
        # Each rank of a worker samples only its part.
        return len(sampler) * getattr(sampler, "num_replicas", 1)
    except (AttributeError, TypeError, NotImplementedError):
        return None
