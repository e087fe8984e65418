"""Shows a site when a strategy starts, and what it returns."""

from __future__ import annotations

import inspect
from typing import Any

from flwr.serverapp.strategy import Strategy

from .site import Site


def install(site: Site) -> None:
    """Lets `site` follow each `Strategy.start` of the Message API."""
    original = Strategy.start

    def start(strategy: Any, *arguments: Any, **options: Any) -> Any:
        call = inspect.signature(original).bind(ObservedStrategy(site, strategy), *arguments, **options)
        call.apply_defaults()
        evaluate_fn = call.arguments["evaluate_fn"]

        def evaluate(number: int, arrays: Any) -> Any:
            metrics = evaluate_fn(number, arrays)
            site.note_central_evaluation(dict(metrics or {}))
            return metrics

        call.arguments["evaluate_fn"] = evaluate if evaluate_fn else None
        with site.following(strategy, call.arguments["num_rounds"]):
            return original(*call.args, **call.kwargs)

    Strategy.start = start


class ObservedStrategy:
    """Shows the site what a strategy returns: `aggregate_train` of the Message API, and the legacy `evaluate`."""

    def __init__(self, site: Site, strategy: Any) -> None:
        self._site = site
        self._strategy = strategy

    def __getattr__(self, name: str) -> Any:
        return getattr(self._strategy, name)

    def aggregate_train(self, server_round: int, replies: Any) -> Any:
        has_replies = bool(replies)
        arrays, metrics = self._strategy.aggregate_train(server_round, self._site.watched(replies))
        return self._site.checked_aggregate(arrays) if has_replies else arrays, metrics

    def evaluate(self, server_round: int, parameters: Any) -> Any:
        result = self._strategy.evaluate(server_round, parameters=parameters)
        if result is not None:
            self._site.note_central_evaluation({**result[1], "loss": result[0]})
        return result
