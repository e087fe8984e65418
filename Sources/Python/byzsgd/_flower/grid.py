"""The `Grid` through which a `ServerApp` believes to reach all sites."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Iterable
from types import SimpleNamespace
from typing import Any, NoReturn

from flwr.app import Message, RecordDict
from flwr.serverapp import Grid

from .output import refuse

RUN_ID = 1
# Flower's server has this id.
SERVER_ID = 1
MAX_NODES = 4096
# An app waits for more nodes if it asks for them in so many different seconds without sending a message.
WAITING_SECONDS = 8


def node_id(worker: int) -> int:
    """The id that Flower's messages have for the worker with this index."""
    return SERVER_ID + 1 + worker


def set_identity() -> None:
    """Newer versions refuse to make a message without these ids, and have no public way to set them."""
    with contextlib.suppress(ImportError):
        from flwr.supercore.task_identity import TaskIdentity

        TaskIdentity.task_id = 1
        TaskIdentity.run_id = RUN_ID
        TaskIdentity.node_id = SERVER_ID


class SiteGrid(Grid):
    """Has a node for each of the `workers`, and passes all messages to `exchange`, which returns the replies.

    A single worker, as in `byzsgd try`, stands for as many nodes as the app needs.
    """

    def __init__(self, workers: int, exchange: Callable[[list[Message]], list[Message]]) -> None:
        # Flower's strategies wait for two by default.
        self.count = max(workers, 2)
        self._workers = workers
        self._exchange = exchange
        # The seconds in which the app has asked for the nodes since the last message.
        self._calls: set[int] = set()

    def require(self, count: int, origin: str) -> None:
        """Refuses an app that would wait in vain for `count` nodes. `origin` is the setting that asks for them."""
        if count > self.count and (self._workers > 1 or count > MAX_NODES):
            refuse(
                f"the app waits for at least {count} clients ({origin}), but the run has {self._workers} workers: "
                "add workers, or lower that number"
            )
        self.count = max(self.count, count)

    def get_node_ids(self) -> list[int]:
        self._calls.add(int(time.monotonic()))
        if len(self._calls) > WAITING_SECONDS:
            self.require(self.count + 1, "a loop around grid.get_node_ids")
        return [node_id(index) for index in range(self.count)]

    def send_and_receive(self, messages: Iterable[Message], *, timeout: float | None = None) -> list[Message]:
        """Ignores `timeout`, since the servers decide how long a round waits."""
        listed = list(messages)
        self._calls.clear()
        return self._exchange(listed) if listed else []

    def create_message(
        self, content: RecordDict, message_type: str, dst_node_id: int, group_id: str, ttl: float | None = None
    ) -> Message:
        return Message(content, dst_node_id, message_type, ttl=ttl, group_id=group_id)

    def push_messages(self, messages: Iterable[Message]) -> NoReturn:
        refuse("the ServerApp pushes and pulls messages: use grid.send_and_receive instead")

    pull_messages = push_messages

    def set_run(self, run: Any) -> None:
        pass

    @property
    def run(self) -> Any:
        return SimpleNamespace(run_id=RUN_ID)
