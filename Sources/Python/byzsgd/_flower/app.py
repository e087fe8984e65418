"""What all forms of an app have in common."""

from __future__ import annotations

import abc
from collections.abc import Callable
from typing import TypeVar

from flwr.clientapp import ClientApp

from .isolation import ClientGlobals
from .settings import Settings

Result = TypeVar("Result")


class App(abc.ABC):
    """What a site needs of an app. Its client is loaded when it is first called, since that may read data."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self.run_config = settings.run_config
        self.node_config = settings.node_config
        self._client_globals = ClientGlobals(settings)

    @abc.abstractmethod
    def with_client(self, function: Callable[[ClientApp], Result]) -> Result:
        """Calls `function` with the client, as if in the client's own process."""

    def end_client(self) -> None:  # noqa: B027 (only a script has something to do)
        """Lets the client do what follows the last round."""
