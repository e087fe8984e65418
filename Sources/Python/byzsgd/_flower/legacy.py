"""Runs a strategy of Flower's legacy API, that of `NumPyClient`, by translating each round into messages.

Flower's own translation sends the messages of a round one by one, from threads.
"""

from __future__ import annotations

import functools
import logging
import sys
from typing import Any, NoReturn

from flwr.app import Message, RecordDict
from flwr.common import Code, FitRes, GetParametersRes, Status
from flwr.server import Server, ServerConfig, SimpleClientManager
from flwr.server.client_proxy import ClientProxy
from flwr.server.workflow import DefaultWorkflow
from flwr.serverapp import ServerApp

from .grid import node_id
from .observation import ObservedStrategy
from .output import refuse
from .site import Site

try:
    from flwr.compat.common import recorddict_compat as compat
except ImportError:
    from flwr.common import recorddict_compat as compat

OK = Status(Code.OK, "")


def install(site: Site) -> None:
    """Lets `site` answer each `ServerApp` that has a `server_fn`."""
    vars(sys.modules[ServerApp.__module__])["start_grid"] = functools.partial(run_server, site)
    DefaultWorkflow.__call__ = lambda *_, **__: refuse(
        "the ServerApp runs a workflow: return its strategy from a server_fn instead. Remove SecAgg, since secure "
        "aggregation hides the sites' updates, which servers must compare to find attackers"
    )


def run_server(
    site: Site, server: Any = None, config: Any = None, strategy: Any = None, client_manager: Any = None, **_: Any
) -> Any:
    """Runs all rounds, and returns Flower's `History`. The options are those of `start_server`."""
    if server is None:
        server = Server(
            client_manager=SimpleClientManager() if client_manager is None else client_manager, strategy=strategy
        )
    if type(server) is not Server:
        refuse(
            f"the app has its own subclass of Server, {type(server).__name__}, which may call single clients: pass "
            "only its strategy"
        )
    rounds = (config or ServerConfig()).num_rounds
    with site.following(server.strategy, rounds):
        own = SiteServer(site, server)
        history, _seconds = own.fit(rounds, timeout=None)
    server.parameters = own.parameters
    logging.getLogger("flwr").info("[SUMMARY]\n%s", history)
    return history


class Proxy(ClientProxy):
    """The worker with this index, as a strategy sees it."""

    def __init__(self, site: Site, index: int) -> None:
        super().__init__(str(index))
        self.partition_id = index
        self.node_id = node_id(index)
        # Strategies copy and pickle their results, and with them the proxies. So no instance may refer to the site.
        Proxy._site = site

    def get_parameters(self, ins: Any, timeout: Any = None, group_id: Any = None) -> GetParametersRes:
        arrays = self._site.initial_model_of_client(compat.getparametersins_to_recorddict(ins))
        return GetParametersRes(OK, compat.arrayrecord_to_parameters(arrays, keep_input=True))

    def fit(self, *_: Any, **__: Any) -> NoReturn:
        refuse(
            "the strategy calls a single client, as with get_properties, but no site gets the replies of another one"
        )

    evaluate = fit
    get_properties = fit
    reconnect = fit
    _site: Site


class SiteServer(Server):
    """Flower's loop over the rounds, with the strategy and the client manager of the app's `server`."""

    def __init__(self, site: Site, server: Server) -> None:
        super().__init__(client_manager=server.client_manager(), strategy=ObservedStrategy(site, server.strategy))
        self._site = site
        self._proxies: dict[int, Proxy] = {}
        self.client_manager().wait_for = self._wait_for
        self._wait_for(1)

    def _wait_for(self, num_clients: int, timeout: int = 0) -> bool:
        self._site.grid.require(num_clients, "its client manager")
        for index in range(len(self._proxies), self._site.grid.count):
            proxy = Proxy(self._site, index)
            self._proxies[proxy.node_id] = proxy
            self.client_manager().register(proxy)
        return True

    def fit_round(self, server_round: int, timeout: float | None) -> Any:
        instructions = self.strategy.configure_fit(server_round, self.parameters, self.client_manager())
        if not instructions:
            return None
        replies = self._exchange(instructions, compat.fitins_to_recorddict, "train", server_round)
        results = [(proxy, fit_result(content)) for proxy, content in replies]
        parameters, metrics = self.strategy.aggregate_fit(server_round, self._site.watched(results), [])
        arrays = self._site.checked_aggregate(parameters and compat.parameters_to_arrayrecord(parameters, True))
        return compat.arrayrecord_to_parameters(arrays, keep_input=True), metrics, (results, [])

    def evaluate_round(self, server_round: int, timeout: float | None) -> Any:
        instructions = self.strategy.configure_evaluate(server_round, self.parameters, self.client_manager())
        replies = self._exchange(instructions or [], compat.evaluateins_to_recorddict, "evaluate", server_round)
        if not replies:
            return None
        results = [(proxy, compat.recorddict_to_evaluateres(content)) for proxy, content in replies]
        return *self.strategy.aggregate_evaluate(server_round, results, []), (results, [])

    def _exchange(self, instructions: list[Any], encode: Any, kind: str, number: int) -> list[tuple[Proxy, RecordDict]]:
        contents = {id(ins): encode(ins, keep_input=True) for _, ins in instructions}
        messages = [
            Message(contents[id(ins)], proxy.node_id, kind, group_id=str(number)) for proxy, ins in instructions
        ]
        replies = self._site.grid.send_and_receive(messages)
        return [(self._proxies[reply.metadata.src_node_id], reply.content) for reply in replies]


def fit_result(content: RecordDict) -> FitRes:
    if "fitres.status" in content:
        return compat.recorddict_to_fitres(content, keep_input=True)
    # The reply has no metrics of the client.
    (arrays,) = content.array_records.values()
    weight = content["metrics"]["num-examples"]
    return FitRes(OK, compat.arrayrecord_to_parameters(arrays, keep_input=True), num_examples=weight, metrics={})
