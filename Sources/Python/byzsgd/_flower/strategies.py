"""Inspects a strategy: how many nodes it waits for, which of its code reads replies, its weights and its optimizer."""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

# The names in the Message API, and in the legacy API.
READING_METHODS = (
    *("aggregate_train", "aggregate_evaluate", "train_metrics_aggr_fn", "evaluate_metrics_aggr_fn"),
    *("aggregate_fit", "fit_metrics_aggregation_fn", "evaluate_metrics_aggregation_fn"),
)
AVERAGING_METHODS = "aggregate_train", "aggregate_fit"
ADAPTIVE_FORMS = {"FedAdam": "adam", "FedYogi": "yogi"}
NODE_MINIMUMS = (
    *("min_available_nodes", "min_train_nodes", "min_evaluate_nodes"),
    *("min_available_clients", "min_fit_clients", "min_evaluate_clients"),
)


def layers(strategy: Any) -> Iterator[Any]:
    """A strategy, and those that it wraps."""
    while hasattr(strategy, "aggregate_evaluate"):
        yield strategy
        strategy = getattr(strategy, "strategy", None)


def node_minimums(strategy: Any) -> Iterator[tuple[str, int]]:
    """The settings by which a strategy waits for a number of nodes."""
    for layer in layers(strategy):
        for name in NODE_MINIMUMS:
            is_unused = "evaluate" in name and getattr(layer, "fraction_evaluate", 1) == 0
            if isinstance(count := getattr(layer, name, None), int) and not is_unused:
                yield name, count


def sample_all(strategy: Any) -> None:
    """Lets a strategy's random samples include all clients. Any that it still leaves out are its own choice."""
    for layer in layers(strategy):
        for name in "fraction_train", "fraction_fit", "fraction_evaluate":
            if name in vars(layer) and not (name == "fraction_evaluate" and skips_evaluation(layer)):
                setattr(layer, name, 1.0)


def skips_evaluation(strategy: Any) -> bool:
    """Whether a strategy wants no client to evaluate. Some versions of Flower then still sample a few."""
    return any(getattr(layer, "fraction_evaluate", 1) == 0 for layer in layers(strategy))


def weight_key(strategy: Any) -> str | None:
    """The metric by which a strategy of the Message API weights replies."""
    return next(filter(None, (getattr(layer, "weighted_by_key", None) for layer in layers(strategy))), None)


def own_methods(strategy: Any, names: tuple[str, ...] = READING_METHODS) -> Iterator[str]:
    """Those of `names` for which a strategy has the app's own code."""
    for layer in layers(strategy):
        for name in names:
            if (method := getattr(layer, name, None)) and not is_of_flower(method):
                yield f"{type(layer).__name__}.{name}"


def is_of_flower(value: Any) -> bool:
    return str(getattr(value, "__module__", "")).startswith("flwr.")


class WatchedReplies(list[Any]):
    """Calls `note` if the app's own code looks into the replies. Most only passes them on, and saves the average."""

    def __init__(self, replies: list[Any], note: Callable[[], None]) -> None:
        super().__init__(replies)
        self._note = note

    def __iter__(self) -> Iterator[Any]:
        self._note()
        return super().__iter__()

    def __getitem__(self, index: Any) -> Any:
        self._note()
        return super().__getitem__(index)

    def __reduce_ex__(self, protocol: Any) -> Any:
        return list, (list(self),)


@functools.cache
def exempt_from_watching(kind: type, name: str) -> None:
    """Lets a method of one of Flower's own strategies get `WatchedReplies` as a plain list."""
    if not is_of_flower(kind) or name not in vars(kind):
        return
    method = getattr(kind, name)

    def plain(value: Any) -> Any:
        return value.copy() if isinstance(value, WatchedReplies) else value

    @functools.wraps(method)
    def call(*arguments: Any, **options: Any) -> Any:
        return method(*map(plain, arguments), **{key: plain(value) for key, value in options.items()})

    setattr(kind, name, call)


@dataclass(frozen=True)
class ServerOptimizer:
    """What the run's servers do with the average of the replies, in the terms of `training.momentum`."""

    learning_rate: float
    coefficient: float
    form: str
    # Only the forms adam and yogi have these.
    beta_2: float | None = None
    tau: float | None = None

    @classmethod
    def of_run(cls, learning_rate: float, momentum: dict[str, Any]) -> ServerOptimizer:
        """Reads `Momentum` of Swift. Without one, the servers only scale the average."""
        form = momentum.get("form", "classical")
        adaptive = (momentum["beta2"], momentum["tau"]) if form in ADAPTIVE_FORMS.values() else ()
        return cls(learning_rate, momentum.get("coefficient", 0), form, *adaptive)

    def __str__(self) -> str:
        """The fields of the section `training` that choose it."""
        adaptive = "" if self.tau is None else f", beta_2: {self.beta_2}, tau: {self.tau}"
        momentum = f"{{coefficient: {self.coefficient}, form: {self.form}, at: server{adaptive}}}"
        return f"{{server_learning_rate: {self.learning_rate}, momentum: {momentum}}}"


def take_optimizer(strategy: Any) -> ServerOptimizer | None:
    """Turns FedAvgM, FedAdam or FedYogi into FedAvg, and returns what the run's servers must apply instead."""
    for kind in filter(is_of_flower, type(strategy).mro()):
        if kind.__name__ == "FedAvgM" and (strategy.server_momentum or strategy.server_learning_rate != 1):
            strategy.server_opt = False
            return ServerOptimizer(strategy.server_learning_rate, strategy.server_momentum, "classical")
        if form := ADAPTIVE_FORMS.get(kind.__name__):
            # These have no switch. Without methods of their own, they inherit those of FedAvg.
            for name in set(AVERAGING_METHODS).intersection(vars(kind)):
                delattr(kind, name)
            return ServerOptimizer(strategy.eta, strategy.beta_1, form, strategy.beta_2, strategy.tau)
    return None
