"""Inspects a strategy: how many nodes it waits for, which of its code reads replies, and its momentum."""

from __future__ import annotations

import sys
import traceback
from collections.abc import Iterator
from typing import Any

# The names in the Message API, and in the legacy API.
READING_METHODS = (
    *("aggregate_train", "aggregate_evaluate", "train_metrics_aggr_fn", "evaluate_metrics_aggr_fn"),
    *("aggregate_fit", "fit_metrics_aggregation_fn", "evaluate_metrics_aggregation_fn"),
)
CLIENT_RESULTS = (
    *("train_metrics_clientapp", "evaluate_metrics_clientapp"),
    *("losses_distributed", "metrics_distributed", "metrics_distributed_fit"),
)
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


def readers_of_replies(strategy: Any) -> Iterator[str]:
    """The app's own functions that get the clients' results from a strategy which is being started."""
    for layer in layers(strategy):
        for name in READING_METHODS:
            method = getattr(layer, name, None)
            if method and not str(getattr(method, "__module__", "")).startswith("flwr."):
                yield f"{type(layer).__name__}.{name}"
    for frame, _ in traceback.walk_stack(sys._getframe()):
        yield from (f"the code that reads {name}" for name in CLIENT_RESULTS if name in frame.f_code.co_names)


def take_momentum(strategy: Any) -> float:
    """Turns FedAvgM into FedAvg, and returns the momentum that the run's servers must apply instead; 0 for others."""
    is_fedavgm = any(
        kind.__name__ == "FedAvgM" and kind.__module__.startswith("flwr.") for kind in type(strategy).mro()
    )
    if not is_fedavgm or strategy.server_learning_rate != 1:
        return 0
    strategy.server_opt = False
    return strategy.server_momentum
