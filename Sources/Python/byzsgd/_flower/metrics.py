"""Finds the loss, the accuracy and the number of examples among an app's metrics."""

from __future__ import annotations

import contextlib
import math
import re
import sys
from typing import Any

import numpy as np
from flwr.app import RecordDict

from .._node.metrics import MAX_METRICS, measurement
from .._node.sample import validation

# Flower has no fixed names. The first metric that matches the first possible pattern counts.
LOSS_NAMES = r"loss", r"(eval|val|test)\w*[-_ /]loss", r".*loss", r"loss.*"
ACCURACY_NAMES = r"acc(uracy)?", r"(eval|val|test)\w*[-_ /]acc(uracy)?", r"(.*[-_ /])?acc(uracy)?([-_ /].*)?"
EXAMPLES_NAMES = (r"num[-_]?(examples|samples)",)
# Marks the results of `evaluate_fn` among the metrics of a validation. `Validation` in Swift knows it, too.
CENTRAL_PREFIX = "evaluate_fn/"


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


def take(metrics: dict[str, Any], patterns: tuple[str, ...]) -> float | None:
    """Removes the number whose name matches the first possible pattern, and returns it."""
    for pattern in patterns:
        for name, value in metrics.items():
            if not isinstance(value, list) and re.fullmatch(pattern, name.lower()):
                return metrics.pop(name)
    return None


def count_examples(content: RecordDict) -> int | None:
    """The number of examples that a reply states; None unless it has a possible one."""
    count = take(metrics_in(content), EXAMPLES_NAMES)
    return int(count) if count is not None and 0 <= count < 2**48 else None


def counts_examples(name: str) -> bool:
    return bool(re.fullmatch(EXAMPLES_NAMES[0], name.lower()))


def weight_in(content: RecordDict, key: str | None) -> float | None:
    """The number in the metric `key`, or without a key that of the examples; None if the reply has none."""
    value = metrics_in(content).get(key) if key else take(metrics_in(content), EXAMPLES_NAMES)
    return None if isinstance(value, list) else value


def is_usable(weight: float) -> bool:
    """Whether a weight is positive and finite, also as a 32-bit float."""
    return 1e-45 <= weight <= 3.4e38


def set_weight(content: RecordDict, key: str | None, weight: int) -> None:
    for record in content.metric_records.values():
        for name in [key] if key else list(filter(counts_examples, record)):
            record[name] = weight


def training_loss(content: RecordDict) -> float | None:
    return take(metrics_in(content), (r"train\w*[-_ /]\w*loss", *LOSS_NAMES))


def validation_in(content: RecordDict, observer: Any) -> dict[str, Any]:
    """The metrics of a reply as a validation, with as much of its sample as they or the `observer` show."""
    metrics = metrics_in(content)
    loss = take(metrics, LOSS_NAMES)
    accuracy = take(metrics, ACCURACY_NAMES)
    take(metrics, EXAMPLES_NAMES)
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
    numbers = {"loss": take(numbers, LOSS_NAMES), "accuracy": take(numbers, ACCURACY_NAMES), **numbers}
    added = measurement(None, **{CENTRAL_PREFIX + name: value for name, value in numbers.items()})["metrics"]
    measured = measured or measurement(None)
    if len(metrics := {**added, **measured["metrics"]}) > MAX_METRICS:
        metrics = measurement(None, **metrics)["metrics"]
    return {**measured, "metrics": metrics}


def is_number(value: Any) -> bool:
    return isinstance(value, (int, float, np.number)) or getattr(value, "shape", None) == ()
