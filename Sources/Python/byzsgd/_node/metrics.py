"""The results of a measurement, as a node accepts them. A strange metric is omitted, and never ends a run."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Any

from .._errors import warn

MAX_METRICS = 64


def as_float(value: Any, name: str) -> float | None:
    """The value as a float; None if it is missing or not a number."""
    try:
        return None if value is None else float(value.detach() if hasattr(value, "detach") else value)
    except (TypeError, ValueError, RuntimeError, OverflowError):
        warn(f"omitting the metric {name!r:.70}, which is an object of type {type(value).__name__} and not one number")
        return None


def finite(value: Any, name: str = "loss") -> float | None:
    """As `as_float`, but also None if the value is infinite or NaN."""
    number = as_float(value, name)
    return number if number is not None and math.isfinite(number) else None


def mean_loss(losses: list[float]) -> float | None:
    """The mean over the local steps of a gradient; None if there is none, or if it is not finite."""
    return finite(sum(losses) / len(losses)) if losses else None


def measurement(loss: Any, accuracy: Any = None, **metrics: Any) -> dict[str, Any]:
    """The result of a measurement, for JSON."""
    share = finite(accuracy, "accuracy")
    named: dict[str, float] = {}
    if share is not None and not 0 <= share <= 1:
        warn(
            "the accuracy is not from 0 to 1, so it is reported as the metric raw_accuracy: divide a percentage by 100"
        )
        named["raw_accuracy"] = share
        share = None
    for name, value in metrics.items():
        if not (name.isascii() and name.isprintable() and 0 < len(name) <= 64):
            warn(f"omitting the metric {name!r:.70}, whose name must have 1 to 64 printable ASCII characters")
        elif len(named) >= MAX_METRICS:
            warn(f"omitting the metrics after the first {MAX_METRICS}")
        elif (number := finite(value, name)) is not None:
            named[name] = number
        elif isinstance(value, float) or getattr(value, "shape", None) == ():
            warn(f"omitting the metric {name!r} where it is infinite or NaN")
    has_loss = as_float(loss, "loss") is not None
    return {"loss": finite(loss), "has_loss": has_loss, "accuracy": share, "metrics": named}


def by_name(result: Any) -> dict[str, Any]:
    """The loss, the accuracy and all metrics that the `test` of a script has returned."""
    if isinstance(result, Mapping):
        # Names as Hugging Face, Lightning and Keras have them.
        found = {str(name).removeprefix("eval_").removeprefix("val_"): value for name, value in result.items()}
    elif isinstance(result, (tuple, list)):
        if len(result) > 2:
            warn("omitting what test() returns after (loss, accuracy): return a dictionary to name further metrics")
        found = dict(zip(("loss", "accuracy"), result))
    else:
        found = {"loss": result}
    if "acc" in found:
        found.setdefault("accuracy", found.pop("acc"))
    return {"loss": None, **found}
