"""Metrics of a whole test set, and what a loss compares."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

import torch
from torch.nn import functional
from torch.overrides import TorchFunctionMode

from .._errors import ProgramError, log, warn
from .calls import with_targets
from .classes import Classified
from .tensors import differ, is_half, outline, real, tensors_in, widened

# The maximum size in bytes of the outputs and targets that are stored for metrics of the whole test set.
MAX_STORED = 256 << 20
# How much an example's output may depend on its batch, relative to the largest one. It allows for 16-bit floats.
BATCH_TOLERANCE = 0.02

CLASSES = {functional.cross_entropy, functional.nll_loss}
NUMBERS = {
    functional.mse_loss,
    functional.l1_loss,
    functional.smooth_l1_loss,
    functional.huber_loss,
    functional.binary_cross_entropy,
    functional.binary_cross_entropy_with_logits,
}
# For each loss that compares answers of yes or no, the output above which the model says yes.
THRESHOLDS: dict[Any, float] = {functional.binary_cross_entropy: 0.5, functional.binary_cross_entropy_with_logits: 0}

# The argument `predict` of `byzsgd.train`.
Predict = Callable[[Any, Any], tuple[torch.Tensor, torch.Tensor]]


class LossCall(NamedTuple):
    """A call of one of PyTorch's losses."""

    function: Callable[..., torch.Tensor]
    output: torch.Tensor
    target: torch.Tensor
    options: dict[str, Any]
    result: torch.Tensor


class Piece(NamedTuple):
    """The output and the target of a batch, and its number of examples."""

    output: Any
    target: Any
    rows: int


class Comparison(TorchFunctionMode):
    """Records the arguments of PyTorch's losses, and converts targets to the types that these need."""

    def __init__(self) -> None:
        super().__init__()
        self.calls: list[LossCall] = []

    def __torch_function__(
        self, function: Callable[..., Any], types: Any, arguments: Any = (), options: dict[str, Any] | None = None
    ) -> Any:
        options = options or {}
        if function not in CLASSES and function not in NUMBERS:
            return function(*arguments, **options)
        output, target, *others = arguments
        if target.is_floating_point() and target.dtype != output.dtype:
            output = output.to(torch.promote_types(output.dtype, target.dtype))
            target = target.to(output.dtype)
        if function in CLASSES and is_half(output) and options.get("weight") is not None:
            output = output.to(options["weight"].dtype)
        wanted = torch.int64 if function in CLASSES else output.dtype
        if not target.is_floating_point() and target.dtype != wanted:
            target = target.to(wanted)
        result = function(output, target, *others, **options)
        self.calls.append(LossCall(function, output, target, options, result))
        return result

    def weight(self, loss: torch.Tensor) -> float | None:
        """The divisor of the mean that PyTorch returned as `loss`; None if the loss is not a single such mean."""
        if len(self.calls) != 1 or self.calls[0].result is not loss or self.calls[0].options.get("reduction") != "mean":
            return None
        function, output, target, options, _ = self.calls[0]
        if function in NUMBERS or target.is_floating_point():
            return output.numel()
        counted = target[target != options["ignore_index"]]
        weights = options.get("weight")
        return counted.numel() if weights is None else float(weights[counted].sum())

    def predictions(self, output: Any, target: Any, predict: Predict | None) -> tuple[Classified | None, ...]:
        """The model's classes beside the targets, and its answers if it has several labels. At most one is not None."""
        if predict:
            return declared(*predict(output, target))
        if labelled := self.labelled(output, target):
            return None, labelled
        # Beside other losses, one for yes or no is usually an auxiliary task.
        calls = [
            before_smoothing(call, target) for call in self.calls if call.function in CLASSES or len(self.calls) == 1
        ]
        found = [each for each in map(classified_by, calls) if each]
        return found[0] if len(found) == 1 else None, None

    def labelled(self, output: Any, target: Any) -> Classified | None:
        """The answers of a model with several labels, of shape (examples, labels); None for any other model."""
        if not self.calls or any(call.function not in THRESHOLDS for call in self.calls):
            return None
        call = before_smoothing(self.calls[0], target)
        if isinstance(output, torch.Tensor) and isinstance(target, torch.Tensor) and output.shape == target.shape:
            # The program's loss may have replaced the unknown targets, selected the known ones, or split the labels.
            if call.output.shape == output.shape:
                return labelled_by(call._replace(target=torch.where(target >= 0, call.target, -1.0)))
            are_logits = call.function is functional.binary_cross_entropy and ((output < 0) | (output > 1)).any()
            scores = output.sigmoid() if are_logits else output
            return labelled_by(call._replace(output=scores, target=target.float(), options={}))
        return labelled_by(call) if len(self.calls) == 1 else None


def is_yes_or_no(target: torch.Tensor) -> torch.Tensor:
    return (target == 0) | (target == 1)


def before_smoothing(call: LossCall, target: Any) -> LossCall:
    """Restores the answers in `target` that the program's loss has smoothed, for example to 0.1 and 0.9."""
    if call.function not in THRESHOLDS or not isinstance(target, torch.Tensor) or target.numel() != call.target.numel():
        return call
    is_answer = is_yes_or_no(target).reshape(call.target.shape)
    return call._replace(target=torch.where(is_answer, call.target.float().round().to(call.target), call.target))


def answers_of(call: LossCall) -> Classified | None:
    """No and yes as the classes 0 and 1; None if most targets are fractions, which the model estimates as numbers.

    Any other target than 0 and 1 is unknown, and so is one whose weight is 0.
    """
    known = is_yes_or_no(call.target)
    if ((call.target > 0) & ~known).sum() > known.sum():
        return None
    if call.options.get("weight") is not None:
        known = known & (call.options["weight"] != 0)
    return Classified((call.output > THRESHOLDS[call.function]).long(), (call.target > 0.5).long(), known, classes=2)


def labelled_by(call: LossCall) -> Classified | None:
    """The answers that a loss has compared; None unless it has got several labels for each example."""
    has_labels = call.function in THRESHOLDS and call.target.dim() == 2 and call.target.shape[1] > 1
    return answers_of(call) if has_labels else None


def classified_by(call: LossCall) -> Classified | None:
    """The classes that a loss has compared; None if it has compared numbers."""
    function, output, target, options, _ = call
    if function in THRESHOLDS and target.dim() and target.numel() == len(target):
        return answers_of(call)
    if function not in CLASSES or target.is_floating_point():
        return None
    classes = min(1, output.dim() - 1)
    return Classified(output.argmax(classes), target.long(), target != options["ignore_index"], output.shape[classes])


def declared(predictions: torch.Tensor, targets: torch.Tensor) -> tuple[Classified | None, ...]:
    """The result of a program's `predict` as that of `Comparison.predictions`."""
    if predictions.shape != targets.shape or predictions.is_floating_point():
        raise ProgramError(
            f"predict= returns {outline((predictions, targets))}, but must return the numbers of the predicted classes "
            "and of the true ones, in equal shapes, as in lambda output, target: (output.argmax(1), target)"
        )
    classes = max(2, int(predictions.max()) + 1, int(targets.max()) + 1)
    found = Classified(predictions.long(), targets.long(), targets >= 0, classes)
    has_labels = predictions.dtype == torch.bool and targets.dim() == 2 and targets.shape[1] > 1
    return (None, found) if has_labels else (found, None)


class Evaluation:
    """The loss, the accuracy and the user's metrics over all examples. Batch sizes and order do not affect them.

    loss       loss(output, target), for a batch or for all examples
    metrics    by name, functions like `loss`, or objects with `update` and `compute`, as in torchmetrics
    """

    def __init__(self, loss: Callable[[Any, Any], torch.Tensor], metrics: Mapping[str, Any]) -> None:
        self.loss = loss
        self.metrics = metrics
        self.running = {
            name: metric for name, metric in metrics.items() if hasattr(metric, "update") and hasattr(metric, "compute")
        }
        for metric in self.running.values():
            metric.reset()
        # The sums of losses times weights, and of weights. `sum` uses the numbers of rows as weights, for losses
        # without known weights.
        self.total = 0.0
        self.weight = 0.0
        self.sum = 0.0
        self.rows = 0
        self.right = 0
        self.counted = 0
        # The batches, while a metric may need them and they are not too large.
        self.pieces: list[Piece] | None = []
        self.bytes = 0
        self.is_exact = True

    def add(
        self,
        output: Any,
        target: Any,
        loss: torch.Tensor,
        weight: float | None,
        classified: Classified | None,
        rows: int,
    ) -> None:
        """Adds a batch. `weight` and `classified` are those of its `Comparison`."""
        self.is_exact = self.is_exact and weight is not None
        if weight:
            self.total += float(loss) * weight
            self.weight += weight
        self.sum += float(loss) * rows
        self.rows += rows
        if classified:
            self.right += int(classified.right.sum())
            self.counted += int(classified.counted.sum())
        for name in list(self.running):
            self.attempt(name, with_targets(self.running[name].update), widened(output), widened(target))
        if self.pieces is not None and (not self.is_exact or len(self.running) < len(self.metrics)):
            self.bytes += sum(tensor.numel() * tensor.element_size() for tensor in tensors_in((output, target)))
            self.pieces = self.pieces + [Piece(output, target, rows)] if self.bytes <= MAX_STORED else None

    def result(self, overlap: Callable[[], Piece | None]) -> dict[str, float]:
        """The loss, the accuracy and all metrics by name. `overlap` is called if batches must be joined."""
        needy = [name for name in self.metrics if name not in self.running]
        whole: tuple[Any, ...] = ()
        if needy or not self.is_exact:
            whole = self.together(needy, overlap) or ()
        values = {"loss": self.total / self.weight if self.weight and self.is_exact else self.sum / max(self.rows, 1)}
        if whole and not self.is_exact:
            try:
                with Comparison():
                    values["loss"] = float(self.loss(*whole))
            except Exception as error:
                log(
                    "the loss is the mean over batches, because it cannot be computed for the whole test set "
                    f"({type(error).__name__}: {error})"
                )
        if self.counted:
            values["accuracy"] = self.right / self.counted
        for name in needy if whole else ():
            values.update(self.attempt(name, with_targets(self.metrics[name]), *map(widened, whole)))
        for name in list(self.running):
            values.update(self.attempt(name, self.running[name].compute))
        return values

    def attempt(self, name: str, function: Callable[..., Any], *arguments: Any) -> dict[str, float]:
        """The values of a metric by name. A metric that fails is omitted, with a warning."""
        try:
            value = function(*arguments)
            value = value if isinstance(value, Mapping) else {name: value}
            return {each: float(number) for each, number in value.items() if number is not None}
        except Exception as error:
            self.running.pop(name, None)
            warn(f"omitting the metric {name}: {type(error).__name__}: {error}; it got {outline(arguments)}")
            return {}

    def together(self, needy: list[str], overlap: Callable[[], Piece | None]) -> tuple[Any, Any] | None:
        """All outputs and all targets, joined as if from one batch; None if that is impossible."""
        problem = f"they need more than {MAX_STORED >> 20} MB"
        if self.pieces and sum(piece.rows for piece in self.pieces) == self.rows:
            first = self.pieces[0]
            if len(self.pieces) == 1:
                return first.output, first.target
            outputs, targets, rows = map(list, zip(*self.pieces, overlap() or first))
            try:
                return joined(outputs, rows), joined(targets, rows)
            except Exception as error:
                problem = f"they cannot be joined ({error})"
        problem = f"cannot store the outputs for the whole test set: {problem}"
        log(f"{problem}. So the loss is the mean over batches")
        for name in needy:
            warn(f"omitting the metric {name}: {problem}. Use an object with reset, update and compute (torchmetrics)")
        return None


def joined(parts: list[Any], rows: list[int]) -> Any:
    """Joins the outputs or the targets of batches with so many `rows`, as if they were those of a single batch.

    The last part is not joined. It is that of the overlap, which `joined_tensors` explains.
    """
    first = parts[0]
    if isinstance(first, torch.Tensor):
        return joined_tensors(parts, rows)
    if isinstance(first, Mapping):
        values = {}
        for name in first:
            # Texts that are padded for each batch have different lengths. Other values may still match.
            with contextlib.suppress(RuntimeError):
                values[name] = joined([part[name] for part in parts], rows)
        return type(first)(**values) if isinstance(first, dict) else values
    if isinstance(first, tuple):
        items = [joined(list(each), rows) for each in zip(*parts)]
        return type(first)(*items) if hasattr(first, "_fields") else tuple(items)
    if all(part is first for part in parts):
        return first
    # The elements of a list may be examples or parts of an output.
    raise TypeError(f"an object of type {type(first).__name__}")


def joined_tensors(parts: list[torch.Tensor], rows: list[int]) -> torch.Tensor:
    """As `joined`, along the dimension that has the examples.

    The *overlap* shows which one that is. It is the first batch with the next example, or that batch again if the
    program takes no other size. With batches of 8, the shapes (8, 8, 5) and (8, 9, 5) mean the second dimension.

    Raises:
        RuntimeError: No dimension is known to have the examples, or the batches differ in another one.
    """
    *batches, overlap = parts
    first = batches[0]
    if not first.dim():
        # Hugging Face models return the mean loss among the outputs.
        return sum((part * count for part, count in zip(batches, rows)), torch.zeros_like(first)) / sum(rows[:-1])
    lengths = zip(*(part.shape for part in parts))
    found = [dimension for dimension, each in enumerate(lengths) if list(each) == rows]
    if len(found) == 1:
        return torch.cat(batches, found[0])
    if all(torch.equal(part, first) for part in parts):
        # It does not depend on the examples, like weights that the loss penalizes.
        return first
    if not found and len(overlap) > len(first):
        # An example has several rows, such as its tokens. They must follow each other, whatever the batch is.
        whole = torch.cat(batches)
        if not differ(real(overlap).double(), real(whole[: len(overlap)]).double(), tolerance=BATCH_TOLERANCE):
            return whole
    raise RuntimeError(f"a batch of {rows[0]} gives {outline(first)}, and it is unclear where each example is in that")
