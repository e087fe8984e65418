"""What all forms of an app have in common."""

from __future__ import annotations

import abc
from typing import Any

from .process import Service
from .settings import Settings


class App(abc.ABC):
    """What a site needs of an app. Its client is loaded when it is first called, since that may read data."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self.run_config = settings.run_config

    @abc.abstractmethod
    def run_client(self, service: Service) -> None:
        """Runs in the client's process, and must call `service.serve`."""

    def client_source(self) -> Any:
        """What the client's process needs from the server's in order to make the client."""
        return None
