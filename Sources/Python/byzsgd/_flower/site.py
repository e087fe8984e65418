"""Connects an app's server to the node."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import numpy as np
from flwr.app import ArrayRecord, Context, Message, RecordDict

from .._errors import UnsupportedError, annotate, warn
from .._node.bridge import Bridge
from .._node.workspace import making_room
from . import strategies
from .app import App
from .arrays import AVERAGES, Arrays, Layout, arrays_in, only_arrays, record_of
from .backup import Backup
from .client import Client
from .dry_run import DryRun
from .grid import RUN_ID, SERVER_ID, SiteGrid
from .metrics import counts_examples
from .node import Node
from .output import fatal_errors, refuse
from .process import ClientProcess
from .rounds import Evaluation, Progress, Rounds, Training


class Site:
    """Runs an app's server. Once that has shown its initial model, the node's first request chooses the `Rounds`."""

    def __init__(self, bridge: Bridge, app: App, process: ClientProcess) -> None:
        self.grid = SiteGrid(app.settings.workers, self._exchange)
        self._bridge = bridge
        self._app = app
        self._client = Client(app, process)
        self._process = process
        self._backup = Backup([os.getpid(), process.pid])
        self._progress = Progress(app.settings.is_weighted and app.settings.workers > 1)
        # The strategy that Flower's own loop runs now.
        self._strategy: Any = None
        self._first_reader: str | None = None
        self._rounds: Rounds | None = None

    def run(self, server: Callable[[Site], None]) -> None:
        if self._app.settings.is_restarted:
            self._backup.make()
        making_room(lambda: self._run_server(server), Path.cwd())
        if not self._rounds or not self._progress.rounds:
            raise UnsupportedError("the app's server has ended without a train message, so there is nothing to train")
        self._backup.restore()
        self._rounds.end()
        self._process.end()

    def _run_server(self, server: Callable[[Site], None]) -> None:
        # If the server has to start again, all rounds so far count as missed.
        self._progress.reset()
        try:
            server(self)
        except SystemExit as end:
            if end.code:
                raise
        except Exception as error:
            if self._client.training_error:
                # The server has probably missed a metric.
                raise self._client.training_error from error
            if self._progress.reads_replies and self._progress.rounds:
                annotate(error, "Note that a strategy gets only one reply in each round, that of its own site")
            raise

    def run_server_app(self, server_app: Any) -> None:
        server_app(self.grid, Context(RUN_ID, SERVER_ID, {}, RecordDict(), dict(self._app.run_config)))

    @contextlib.contextmanager
    def following(self, strategy: Any, rounds: int) -> Iterator[None]:
        """The context in which Flower's own loop runs so many rounds of a strategy."""
        for name, count in strategies.node_minimums(strategy):
            self.grid.require(count, name)
        strategies.sample_all(strategy)
        optimizer = strategies.take_optimizer(strategy)
        if self._rounds and self._progress.average and (optimizer or self._progress.optimizer):
            refuse(
                "the run's servers apply the optimizer of FedAvgM, FedAdam or FedYogi in all rounds: start it once, "
                "and no other strategy"
            )
        self._progress.optimizer = optimizer
        self._progress.weight_key = strategies.weight_key(strategy)
        # The code between two strategies gets the results of the first.
        self._progress.reads_replies |= any(strategies.own_methods(strategy)) or self._progress.rounds > 0
        self._progress.declared_rounds = None if self._progress.rounds else rounds
        self._strategy = strategy
        try:
            yield
        finally:
            self._strategy = None
            self._progress.weight_key = None

    def watched(self, replies: list[Any]) -> list[Any]:
        """The replies to train messages for the strategy, with a warning if the app's own code reads them."""
        reader = next(strategies.own_methods(self._strategy, strategies.AVERAGING_METHODS), None)
        if reader is None:
            return replies
        for layer in strategies.layers(self._strategy):
            for kind in type(layer).mro():
                strategies.exempt_from_watching(kind, reader.partition(".")[2])
        return strategies.WatchedReplies(replies, lambda: self._note_reader(reader))

    def _note_reader(self, reader: str) -> None:
        self._progress.reads_replies = True
        self._first_reader = self._first_reader or reader
        warn(
            f"{self._first_reader} will see only one reply in each round, with the global model and the site's own "
            "metrics. So the means that it reports, and a best model that it keeps by them, are those of one site"
        )

    def note_central_evaluation(self, metrics: dict[str, Any]) -> None:
        self._progress.central_metrics = metrics

    @fatal_errors()
    def checked_aggregate(self, arrays: ArrayRecord | None) -> ArrayRecord:
        """The model with which the server goes on, after its strategy has made `arrays` of the replies."""
        assert self._rounds
        assert self._progress.average
        if arrays is None:
            self._rounds.note_difference(
                "the strategy discards a round, but the run's servers use every one",
                "return the average in each round, and keep a best model in evaluate_fn",
            )
            return record_of(self._progress.average)
        self._rounds.check_average(arrays_in(arrays))
        return arrays

    @fatal_errors()
    def initial_model_of_client(self, content: RecordDict) -> ArrayRecord:
        """Answers a legacy server without `initial_parameters`. `content` is that of its message."""
        if self._progress.rounds:
            raise UnsupportedError("the strategy asks a client for its model, but no site gets that of another one")
        # The run's servers draw the same random numbers as the first worker of a simulation.
        is_shared = self._app.settings.random_stream == 0 and not self._app.settings.secret
        rounds = self._rounds or self._begin(self._client.initial_model(content), is_shared)
        self._progress.average = rounds.node.model
        return record_of(rounds.node.model)

    @fatal_errors()
    def _exchange(self, messages: list[Message]) -> list[Message]:
        kinds = {message.metadata.message_type.partition(".")[0] for message in messages}
        if kinds not in ({"train"}, {"evaluate"}):
            raise UnsupportedError(
                f"the ServerApp sends {' and '.join(sorted(kinds))} messages, but no site gets the replies of another "
                "one: a run has only rounds of train messages, and of evaluate messages"
            )
        if self._strategy is None:
            self._note_reader("the app's own call of grid.send_and_receive")
        rounds = self._rounds or self._begin(only_arrays(messages[0].content, "server"), is_shared=True)
        self._check_recipients(messages, rounds, *kinds)
        if kinds == {"evaluate"}:
            for reader in strategies.own_methods(self._strategy, ("aggregate_evaluate",)):
                self._note_reader(reader)
            return rounds.evaluate(messages)
        if not rounds.node.request.stays_at_site:
            self._check_weights()
        if self._strategy is None:
            self._progress.declared_rounds = None
        # From the round that ends with the node's model on, what the app writes is right.
        if self._progress.rounds + 1 >= rounds.node.request.step:
            self._backup.restore()
        replies = rounds.train(messages)
        if self._progress.rounds < rounds.node.request.step and not rounds.node.request.stays_at_site:
            warn(
                "after a restart or a delay, the app has passed through earlier rounds with a later model. Its own "
                "history is wrong for those rounds, and so are the files of any that this worker has missed"
            )
        return replies

    def _check_recipients(self, messages: list[Message], rounds: Rounds, kind: str) -> None:
        recipients = {message.metadata.dst_node_id for message in messages}
        if len(recipients) < len(messages) and kind == "train":
            raise UnsupportedError("the app sends several train messages to one client in a round, but it trains once")
        is_unwanted = kind == "evaluate" and strategies.skips_evaluation(self._strategy)
        if len(recipients) < self.grid.count and not is_unwanted:
            rounds.note_difference(
                f"the app chooses which clients {kind}, but here all workers do",
                "send the messages to all clients, or leave the choice to FedAvg. To hold out a site's data, remove "
                "its worker from the topology",
            )

    def _begin(self, initial: Arrays, is_shared: bool) -> Rounds:
        """`is_shared` says whether the run's servers should have made the same `initial` model."""
        settings = self._app.settings
        node = Node(self._bridge, Layout(initial, settings.roles, settings.rule), initial)
        request = node.request
        self._progress.average = initial
        self._client.begin(request)
        if is_shared and request.step == 0 and not self._bridge.initial_model:
            compare_initial(initial, node.model)
        kind = DryRun if request.measures_length else Evaluation if request.stays_at_site else Training
        self._rounds = kind(node, self._client, self._progress)
        if not request.stays_at_site:
            self._check_optimizer(self._rounds)
        return self._rounds

    def _check_weights(self) -> None:
        key = self._progress.weight_key
        if key and not counts_examples(key) and not self._app.settings.is_weighted:
            raise UnsupportedError(
                f"the strategy weights the sites by {key!r}, but only the rule fedavg has weights, since an attacker "
                "can claim any. Remove weighted_by_key, or if you trust all workers, set workers.byzantine: 0 and "
                "training.aggregation: fedavg"
            )

    def _check_optimizer(self, rounds: Rounds) -> None:
        optimizer = self._progress.optimizer
        if optimizer and optimizer != self._app.settings.server_optimizer:
            raise UnsupportedError(
                "the strategy has an optimizer, which the run's servers must apply with the same values. Give the "
                f"topology's section training these fields, or byzsgd try the option --set 'training={optimizer}'"
            )
        statistics = rounds.node.layout.statistics
        if optimizer and statistics and self._app.settings.rule in AVERAGES:
            roles = ", ".join(f"{name!r}: trained" for name in statistics)
            rounds.note_difference(
                "Flower applies the strategy's optimizer to statistics, too, but the run's servers only average those",
                f"add to the topology's model the line roles: {{{roles}}}",
            )


def compare_initial(own: Arrays, of_servers: Arrays) -> None:
    different = (name for name in own if not np.array_equal(own[name], of_servers[name]))
    if not all(np.allclose(own[name], of_servers[name], rtol=0.01, atol=1e-6) for name in different):
        warn(
            "the app draws another initial model at each start, so servers may begin with different ones: give its "
            "generator a seed, as in np.random.default_rng(0) or keras.utils.set_random_seed(0)"
        )
