"""Inspects a strategy: how many nodes it waits for, which of its code reads replies, and its weights."""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterator
from typing import Any

# The names in the Message API, and in the legacy API.
READING_METHODS = (
    *("aggregate_train", "aggregate_evaluate", "train_metrics_aggr_fn", "evaluate_metrics_aggr_fn"),
    *("aggregate_fit", "fit_metrics_aggregation_fn", "evaluate_metrics_aggregation_fn"),
)
AVERAGING_METHODS = "aggregate_train", "aggregate_fit"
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


def take_momentum(strategy: Any) -> float:
    """Turns FedAvgM into FedAvg, and returns the momentum that the run's servers must apply instead; 0 for others."""
    is_fedavgm = any(kind.__name__ == "FedAvgM" and is_of_flower(kind) for kind in type(strategy).mro())
    if not is_fedavgm or strategy.server_learning_rate != 1:
        return 0
    strategy.server_opt = False
    return strategy.server_momentum
