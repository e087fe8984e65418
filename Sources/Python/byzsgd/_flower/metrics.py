"""Finds the loss, the accuracy and the number of examples among an app's metrics."""

from __future__ import annotations

import contextlib
import math
import re
import sys
from collections.abc import Mapping
from typing import Any

import numpy as np
from flwr.app import RecordDict

from .._errors import ProgramError
from .._node.metrics import MAX_METRICS, measurement
from .._node.sample import validation

# Flower has no fixed names for these metrics. A name in `declared` counts first, and then the patterns in their order.
NAMES = {
    "loss": ("loss", r"(eval|val|test)[-_]loss"),
    "accuracy": (r"acc(uracy)?", r"(eval|val|test)[-_]acc(uracy)?"),
    "train_loss": (r"train[-_]loss", "loss"),
    "examples": (r"num[-_]?(examples|samples)",),
}
# Without any of those, the only metric with such a name counts. It also stays among the others, under its own name.
OTHER_NAMES = {
    "loss": r"(?!train|best).*loss|loss.*",
    "accuracy": r"(mean|avg|average|(eval|val|test)\w*)[-_ /]acc(uracy)?",
    "train_loss": r"(?!eval|val|test|best).*loss|loss.*",
}
declared: dict[str, str] = {}
# Marks the results of `evaluate_fn` among the metrics of a validation. `Validation` in Swift knows it, too.
CENTRAL_PREFIX = "evaluate_fn/"


def name_metrics(names: Mapping[str, Any]) -> None:
    """Takes the topology's `metric_names`. The default still applies to a reply that lacks such a name."""
    for meaning, name in names.items():
        if meaning not in NAMES:
            raise ProgramError(f"metric_names: {meaning} must be one of {', '.join(NAMES)}")
        declared[meaning] = str(name)


def loss_observer() -> Any:
    """A context that counts the examples which PyTorch's losses get. Without PyTorch, it yields None."""
    if "torch" not in sys.modules:
        return contextlib.nullcontext()
    from .._model.loss_sample import LossObserver

    return LossObserver()


def metrics_in(content: RecordDict) -> dict[str, Any]:
    # The metrics of a legacy client may be texts, so Flower keeps them in a ConfigRecord.
    legacy = content.get("fitres.metrics") or content.get("evaluateres.metrics") or {}
    metrics = {name: value for record in content.metric_records.values() for name, value in record.items()}
    return metrics | {name: value for name, value in legacy.items() if is_number(value) and name not in metrics}


def take(metrics: dict[str, Any], meaning: str) -> float | None:
    """Removes the number with a meaning of `NAMES`, and returns it."""
    matches = [name for pattern in NAMES[meaning] for name in metrics if re.fullmatch(pattern, name.lower())]
    names = [declared.get(meaning), *matches]
    numbers = {name: value for name, value in metrics.items() if not isinstance(value, list)}
    for name in names:
        if name in numbers:
            return metrics.pop(name)
    others = [value for name, value in numbers.items() if re.fullmatch(OTHER_NAMES.get(meaning, ""), name.lower())]
    return others[0] if len(others) == 1 else None


def count_examples(content: RecordDict) -> int | None:
    """The number of examples that a reply states; None unless it has a possible one."""
    count = take(metrics_in(content), "examples")
    return int(count) if count is not None and 0 <= count < 2**48 else None


def counts_examples(name: str) -> bool:
    return bool(re.fullmatch(NAMES["examples"][0], name.lower())) or name == declared.get("examples")


def weight_in(content: RecordDict, key: str | None) -> float | None:
    """The number in the metric `key`, or without a key that of the examples; None if the reply has none."""
    value = metrics_in(content).get(key) if key else take(metrics_in(content), "examples")
    return None if isinstance(value, list) else value


def is_usable(weight: float) -> bool:
    """Whether a weight is positive and finite, also as a 32-bit float."""
    return 1e-45 <= weight <= 3.4e38


def set_weight(content: RecordDict, key: str | None, weight: int) -> None:
    for record in content.metric_records.values():
        for name in [key] if key else list(filter(counts_examples, record)):
            record[name] = weight


def training_loss(content: RecordDict) -> float | None:
    return take(metrics_in(content), "train_loss")


def validation_in(content: RecordDict, observer: Any) -> dict[str, Any]:
    """The metrics of a reply as a validation, with as much of its sample as they or the `observer` show."""
    metrics = metrics_in(content)
    loss = take(metrics, "loss")
    accuracy = take(metrics, "accuracy")
    take(metrics, "examples")
    by_example = ("predictions", "targets", "losses")
    values = {name: value for name, value in metrics.items() if isinstance(value, list) == (name in by_example)}
    measured = validation(**{**values, "loss": loss, "accuracy": accuracy})
    if observer and "sample" not in measured:
        measured = observer.added_to(measured)
    if examples := count_examples(content):
        overflows = {} if math.isfinite(loss or 0) else {"overflows": 1}
        sample = measured.setdefault("sample", {"examples": examples, **overflows})
        if examples != sample["examples"]:
            sample["weight"] = examples
    return measured


def with_central_metrics(measured: dict[str, Any] | None, central: dict[str, Any]) -> dict[str, Any] | None:
    """Adds the numbers among the results of `evaluate_fn` to a validation."""
    numbers = {str(name): value for name, value in central.items() if is_number(value)}
    if not numbers:
        return measured
    numbers = {"loss": take(numbers, "loss"), "accuracy": take(numbers, "accuracy"), **numbers}
    added = measurement(None, **{CENTRAL_PREFIX + name: value for name, value in numbers.items()})["metrics"]
    measured = measured or measurement(None)
    if len(metrics := {**added, **measured["metrics"]}) > MAX_METRICS:
        metrics = measurement(None, **metrics)["metrics"]
    return {**measured, "metrics": metrics}


def is_number(value: Any) -> bool:
    return isinstance(value, (int, float, np.number)) or getattr(value, "shape", None) == ()
