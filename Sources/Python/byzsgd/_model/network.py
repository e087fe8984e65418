"""Wraps a PyTorch module, so that it exchanges parameters and gradients as flat vectors."""

from __future__ import annotations

import contextlib
import math
from collections.abc import Callable, Iterator, Mapping
from typing import Any, NamedTuple, NoReturn

import numpy as np
import torch

from .._errors import NO_GRADIENTS, USE_JOIN, ProgramError, annotate, log, some, warn
from .._node.arrays import Vector
from .._node.messages import GradientRequest, Poison
from .._roles import COUNTER, FROZEN_PREFIX, LOCAL, LOCAL_PREFIX, STATISTIC, TRAINED
from .calls import Caller
from .classes import Classified, ClassMetrics
from .evaluation import Comparison, Evaluation, Piece, Predict
from .examples import Examples
from .exported import load_unsent
from .frozen import projections, samples
from .generators import seeded
from .layout import OBSERVERS, Entry, Layout, plain
from .loss_sample import LossSample
from .modes import evaluating, parts_kept_in_evaluation
from .outside import check_loss
from .poison import (
    differentiate_backdoor,
    differentiate_margin,
    poisoned_targets,
    with_and_without_backdoor,
    with_backdoor,
)
from .tensors import all_finite, differ, each_tensor, is_floating, load_rounded, real, tensors_in

# A function that transforms the module's output before it is passed to the training loss.
Adjustment = Callable[[torch.Tensor], torch.Tensor]


class Probe(NamedTuple):
    """A batch, with the module's outputs and state before training. It detects state that is not sent to peers."""

    batch: Any
    outputs: list[torch.Tensor] | None
    other_state: dict[str, str]
    local: dict[str, torch.Tensor]


class Network:
    """A module with its loss.

    Its vector holds the trainable tensors, then statistics and counters, then entries that nodes only compare.

    sharing               another network of the same program, whose frozen parameters this one shares
    backdoor              the program's function for the fault `backdoor`; None for the default
    local, trained_later  selectors, as in `byzsgd.join`
    initial_model         the path of an exported file with the frozen and local tensors
    """

    def __init__(
        self,
        module: torch.nn.Module,
        loss: Any,
        sharing: Network | None = None,
        backdoor: Callable[..., Any] | None = None,
        local: Any = (),
        trained_later: Any = (),
        initial_model: str | None = None,
    ) -> None:
        self.module = module
        self.loss = loss
        self.backdoor = backdoor
        self.layout = Layout(module, local, trained_later)
        self.trained = tensors_of(self.layout.having(TRAINED))
        if not self.trained:
            problem = "the model has no parameter that requires a gradient"
            if self.layout.chosen_local:
                raise ProgramError(f"{problem} and is not local: nodes would have nothing to train together")
            raise ProgramError(f"{problem}: if it is frozen, unfreeze the layers to train. {NO_GRADIENTS}")
        self.sent = self.layout.having(STATISTIC, COUNTER)
        for name, tensor in tensors_of(self.layout.having(COUNTER)).items():
            if float(tensor.float()) != int(tensor):
                raise ProgramError(
                    f"the buffer {name} has an integer that does not fit the 32-bit floats of a run: if it is a "
                    f"constant, register it with persistent=False, and otherwise pass local={[name]}"
                )
        self.kept = self.layout.having(LOCAL)
        self.initial_model = initial_model
        if initial_model:
            load_unsent(self.layout, initial_model)
        self.layout.freeze(sharing.layout if sharing else None)
        self.compared = {
            **{FROZEN_PREFIX + name: torch.from_numpy(each.samples) for name, each in self.layout.fingerprints.items()},
            **{LOCAL_PREFIX + name: torch.zeros(1) for name in self.layout.chosen_local},
        }
        self.caller = Caller(module, loss)
        # Returns parameters, each with an optimizer's copy of it, which `load` moves along.
        self.weight_copies: Callable[[], list[tuple[torch.Tensor, torch.Tensor]]] = list
        # The number of requests, for `is_checked`.
        self.checks = 0
        # The pending probe, set only between `begin_probe` and the first check.
        self.probe: Probe | None = None
        self.needs_probe = True
        # The submodules and their modes after `module.train`. Cached, since that call costs as much as a small layer.
        self.parts = list(module.modules())
        self.modes: list[bool] | None = None
        # The submodules that stay in eval mode. Taken from `sharing`, which may have changed the mode of shared ones.
        self.kept_in_evaluation: set[str] = sharing.kept_in_evaluation if sharing else parts_kept_in_evaluation(module)

    @property
    def statistics(self) -> dict[str, torch.Tensor]:
        """The current statistics and counters."""
        return tensors_of(self.sent)

    @property
    def local(self) -> dict[str, torch.Tensor]:
        """The current tensors that stay at this site."""
        return tensors_of(self.kept)

    @property
    def running(self) -> list[torch.Tensor]:
        """The tensors that a batch may change without an optimizer: statistics, counters and local buffers."""
        local = [entry.tensor for entry in self.kept.values() if entry.slots[0].is_buffer]
        return [*self.statistics.values(), *local]

    @property
    def changing_elements(self) -> int:
        """The number of elements of the trained and the local tensors."""
        return sum(tensor.numel() for tensor in (*self.trained.values(), *self.local.values()))

    def start(self) -> tuple[dict[str, Any], dict[str, Any]]:
        """The initial parameters, and the initial statistics together with the entries that nodes only compare."""
        # Copies, because training changes the originals. And PyTorch cannot resize a tensor that NumPy has seen.
        trained, others = (
            {
                name: real(tensor.detach()).to("cpu", torch.float32, copy=True).numpy()
                for name, tensor in tensors.items()
            }
            for tensors in (self.trained, {**self.statistics, **self.compared})
        )
        return trained, others

    def frozen_projections(self) -> list[float]:
        """The `projections` of all frozen tensors, in the order of their entries in `start`."""
        return [number for name in self.layout.fingerprints for number in projections(self.layout.entries[name].tensor)]

    def load(self, vector: Vector) -> None:
        """Copies the parameters in `vector` into the module.

        Some modules, such as an embedding with `max_norm`, change their parameters in the forward pass.
        """
        with torch.no_grad():
            weight_copies = [(tensor, copy, tensor.clone()) for tensor, copy in self.weight_copies()]
            for tensor, view in zip(self.trained.values(), views(vector)):
                real(tensor).copy_(view)
            for tensor, view in zip(self.statistics.values(), views(vector)[len(self.trained) :]):
                load_rounded(real(tensor), view)
            for tensor, copy, previous in weight_copies:
                copy += tensor.to(copy) - previous.to(copy)
                if not all_finite(copy):
                    copy.copy_(tensor)

    def evaluating(self) -> contextlib.AbstractContextManager[None]:
        """As `modes.evaluating`."""
        return evaluating(
            self.module, constants=[self.layout.entries[name].tensor for name in self.layout.fingerprints]
        )

    def forget_gradients(self) -> None:
        for tensor in (*self.trained.values(), *self.local.values()):
            tensor.grad = None

    def write(self, result: Vector, moved_from: Vector | None = None) -> None:
        """Writes the last gradient and the statistics to `result`.

        With `moved_from`, writes the pseudo-gradient instead: that vector minus the current parameters.
        """
        self.layout.follow()
        with torch.no_grad():
            starts = views(moved_from) if moved_from else views(result)
            for tensor, view, start in zip(self.trained.values(), views(result), starts):
                if moved_from:
                    # Rounded to the parameter's type.
                    torch.sub(start.to(real(tensor)).to(start), real(tensor).to(start), out=view)
                elif tensor.grad is None:
                    view.zero_()
                else:
                    view.copy_(real(tensor.grad.to_dense()))
            others = *self.statistics.values(), *self.compared.values()
            for tensor, view in zip(others, views(result)[len(self.trained) :]):
                view.copy_(real(tensor))

    def apply(
        self, batch: Any, poison: Poison | None = None, adjust: Adjustment | None = None
    ) -> tuple[Any, Any, torch.Tensor, Comparison]:
        """The output, the target and the loss of a batch, and the loss's `Comparison`.

        `poison` does not change inputs: a backdoor must already be in the batch.
        """
        comparison = Comparison()
        inputs, target = self.caller.split(batch, next(iter(self.trained.values())).device)
        # A module that gets a dictionary may compute the loss itself.
        with comparison if isinstance(inputs, Mapping) else contextlib.nullcontext():
            output = self.caller.forward(inputs)
        if isinstance(output, torch.Tensor) and isinstance(target, torch.Tensor):
            target = target.to(output.device)
        if poison and poison.kind in ("margin", "public-gap"):
            # The last third of such a batch is public.
            negated = len(target) // 3 if poison.kind == "public-gap" else 0
            differentiate_margin(poison.source, target, output, negated)
        # The targets of the program's own backdoor need not be classes.
        elif poison and not (poison.kind == "backdoor" and self.backdoor):
            target = poisoned_targets(poison, target, output)
        with comparison:
            value = self.caller.loss(adjust(output) if adjust else output, target)
        return output, target, value, comparison

    def begin_training(self) -> None:
        """Puts the module into training mode, except for frozen submodules that the program keeps in eval mode."""
        if [part.training for part in self.parts] != self.modes:
            self.module.train()
            for name, part in self.module.named_modules():
                if name in self.kept_in_evaluation:
                    part.training = False
            self.modes = [part.training for part in self.parts]

    def differentiate(self, batch: Any, poison: Poison | None, adjust: Adjustment | None = None) -> float:
        """Runs the forward and backward passes, and returns the loss. The gradients are left in `.grad`.

        If the batch has non-finite values and the loss is not finite, the statistics are restored, because the batch
        will be repeated without these examples.
        """
        self.begin_training()
        previous = [tensor.clone() for tensor in self.running]
        self.forget_gradients()
        if poison and poison.kind == "backdoor":
            batch = with_and_without_backdoor(batch, poison, self.backdoor)
        output, target, value, _ = self.apply(batch, poison, adjust)
        if poison and poison.kind == "backdoor":
            differentiate_backdoor(target, output)
        if not value.requires_grad:
            raise ProgramError(
                "the loss has no gradient for any parameter that is trained: look for detach, no_grad and argmax. If "
                f"your code changes the parameters itself, {USE_JOIN}. {NO_GRADIENTS}"
            )
        if not self.checks:
            check_loss(self.module, value)
        try:
            value.backward()
        except RuntimeError as error:
            annotate(error, "ByzSGD called backward, as it does once for each batch")
            raise
        value = value.item()
        if not math.isfinite(value) and not all(
            tensor.isfinite().all() for tensor in tensors_in(batch) if is_floating(tensor)
        ):
            for tensor, kept in zip(self.running, previous):
                tensor.copy_(kept)
        return value

    def measure(
        self,
        examples: Examples,
        metrics: Mapping[str, Any],
        batch: int,
        seed: int,
        classes: ClassMetrics | None = None,
        sample: LossSample | None = None,
        predict: Predict | None = None,
    ) -> dict[str, float]:
        """Evaluates the model on all examples.

        Returns the metrics by name. `batch` is the training batch size, which limits memory use. If `classes` is given,
        it must be a new `ClassMetrics`, and its metrics are included. `sample` counts the examples. `predict` is as
        for `byzsgd.train`.
        """
        batches = seeded(seed, examples.batches, batch, seed)
        evaluation = Evaluation(self.caller.loss, metrics)
        with torch.no_grad(), self.evaluating():
            for rows in batches:
                count, computed = examples.compute(rows, self.measured, has_finite_loss)
                if not count:
                    continue
                output, target, loss, comparison, used = computed
                classified, labelled = comparison.predictions(output, target, predict)
                weight = comparison.weight(loss)
                evaluation.add(output, target, loss, weight, classified, count)
                if sample:
                    call = comparison.calls[0] if weight else None
                    sample.add(count, classified, labelled, call)
                if classes and classified:
                    classes.add(classified)
                    if classes.poison and classes.poison.kind == "backdoor":
                        classes.add_triggered(classified, self.triggered(used, classes.poison, predict))
            if not evaluation.rows:
                raise ProgramError(f"{examples.origin}: all {len(examples)} examples were skipped")
            found = evaluation.result(lambda: self.overlap(examples, batches))
        if skipped := sum(map(len, batches)) - evaluation.rows:
            if "accuracy" in found:
                found["accuracy"] *= evaluation.rows / (evaluation.rows + skipped)
            if sample:
                sample.skipped = skipped
            warn(
                f"{examples.origin}: {skipped} of {len(examples)} examples cannot be used, so the accuracy counts them "
                "as wrong, and other metrics leave them out: repair or remove them"
            )
        if not math.isfinite(found["loss"]):
            log(f"the loss on the test set is {found['loss']}: the parameters or the targets may be too large")
        return classes.added_to(found) if classes else found

    def overlap(self, examples: Examples, batches: list[Any]) -> Piece | None:
        """The result for the first batch with one more example; None if the program cannot compute such a batch."""
        try:
            rows = np.append(batches[0], batches[1][0])
            count, (output, target, *_) = examples.compute(rows, self.measured, has_finite_loss)
        except Exception:
            return None
        return Piece(output, target, count)

    def measured(self, batch: Any) -> tuple[Any, ...]:
        self.module.eval()
        return *self.apply(batch), batch

    def triggered(self, batch: Any, poison: Poison, predict: Predict | None) -> Classified | None:
        """How the module classifies the batch if all examples have the backdoor."""
        output, target, _, comparison = self.apply(with_backdoor(batch, poison, self.backdoor, share=1), poison)
        return comparison.predictions(output, target, predict)[0]

    def predict(self, batch: Any) -> list[torch.Tensor] | None:
        """The module's floating-point outputs for a batch in evaluation mode; None if the evaluation fails."""
        self.module.eval()
        try:
            with torch.no_grad():
                output = seeded(0, self.apply, batch)[0]
        except Exception:
            return None
        return [tensor.double().cpu() for tensor in tensors_in(output) if tensor.is_floating_point()]

    def begin_probe(self, batch: Any, vector: Vector, make: Callable[[], Network]) -> None:
        """Saves the module's output for `batch` with the parameters in `vector`, for `check`.

        `make` returns another network of the same program.
        """
        made = self.other_state()
        local = copies(self.local)
        output = self.predict(batch)
        values = self.other_state()
        if output and values != made:
            # The first batch may permanently affect the output, and the servers' modules see different first batches.
            other = make()
            other.load(vector)
            other.predict(
                each_tensor(batch, lambda tensor: tensor[: (len(tensor) + 1) // 2] if tensor.dim() else tensor)
            )
            with other.using(local):
                others = other.predict(batch) or []
            if any(differ(*pair) for pair in zip(output, others)):
                self.reject([name for name in values if values[name] != made.get(name)])
        self.probe = Probe(batch, output, values, local)
        self.needs_probe = False
        self.load(vector)

    @contextlib.contextmanager
    def using(self, local: dict[str, torch.Tensor]) -> Iterator[None]:
        """Temporarily sets the local tensors to the values in `local`."""
        current = {tensor: tensor.data for tensor in self.local.values()}
        for name, tensor in self.local.items():
            tensor.data = local[name].to(tensor)
        try:
            yield
        finally:
            for tensor, data in current.items():
                tensor.data = data

    @property
    def is_checked(self) -> bool:
        """Whether `check_parameters` is due: at the first, second, fourth, eighth... request."""
        return not self.checks & (self.checks + 1)

    def check_parameters(self, vector: Vector) -> None:
        """Raises an error if computing a gradient has changed a parameter. `vector` has the previous values."""
        for (name, tensor), view in zip(self.trained.items(), views(vector)):
            if not torch.equal(real(tensor.detach()), view.to(real(tensor.detach()))):
                raise ProgramError(
                    f"the model changes its parameter {name} while it computes, which a gradient does not include: use "
                    "your own optimizer, such as "
                    "optimizer=lambda parameters: torch.optim.SGD(parameters, lr=0.1) in byzsgd.train"
                )

    def check(self, request: GradientRequest) -> None:
        """Raises an error if the module no longer has its tensors, or has changed state that is not sent.

        Call it at the end of every request.
        """
        self.checks += 1
        self.layout.check()
        self.end_probe(request, request.parameters)

    def end_probe(self, request: GradientRequest, vector: Vector) -> None:
        """Raises an error if the module's output with the parameters in `vector` has changed since `begin_probe`."""
        if self.probe:
            batch, previous, values, local = self.probe
            self.load(vector)
            with self.using(local):
                outputs = self.predict(batch)
            now = self.other_state()
            changed = [name for name in now if now[name] != values.get(name)]
            if previous and outputs and any(differ(*pair) for pair in zip(previous, outputs)):
                self.reject(changed or ["something"])
            numbers = [name for name in changed if not now[name].startswith("[")]
            if numbers and request.state:
                log(
                    f"training changes {', '.join(numbers[:5])} in the model, which is lost when this process "
                    "restarts: use a buffer with a single integer"
                )
        self.probe = None
        self.needs_probe = False

    def reject(self, changed: list[str]) -> NoReturn:
        """Raises an error for state that is not sent to other nodes."""
        raise ProgramError(
            f"training changes {some(changed)} in the model, which is not sent to other nodes: servers would "
            "evaluate and export a model without it. Use a parameter, or a buffer (self.register_buffer) that "
            f"starts with finite floating-point numbers, or has a single integer. {OBSERVERS}"
        )

    def other_state(self) -> dict[str, str]:
        """The state of all submodules, except tensors that are sent or local."""
        own = {id(tensor) for tensor in (*self.trained.values(), *self.statistics.values(), *self.local.values())}
        found = {}
        for prefix, part in self.module.named_modules():
            for name, value in {**vars(part), **dict(part.named_buffers(recurse=False))}.items():
                if isinstance(value, torch.Tensor) and id(value) not in own:
                    value = samples(value).tolist()
                if isinstance(value, (int, float, list)) and name != "training":
                    found[plain(f"{prefix}.{name}".lstrip("."))] = repr(value)
        return found


def has_finite_loss(measured: tuple[Any, ...]) -> bool:
    """Whether a result of `Network.measured` can be used."""
    return math.isfinite(measured[2])


def tensors_of(entries: dict[str, Entry]) -> dict[str, torch.Tensor]:
    return {name: entry.tensor for name, entry in entries.items()}


def copies(tensors: dict[str, torch.Tensor]) -> dict[str, torch.Tensor]:
    return {name: tensor.detach().clone() for name, tensor in tensors.items()}


def views(vector: Vector) -> list[torch.Tensor]:
    """The vector's tensors as PyTorch views, with the statistics last."""
    if vector.views is None:
        vector.views = [torch.from_numpy(array) for array in vector.tensors.values()]
    return vector.views
