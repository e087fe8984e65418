"""What the topology says about an app."""

from __future__ import annotations

import argparse
import os
import re
import sys
from collections.abc import Iterator
from typing import Any

from .._errors import ProgramError
from .._node.secret import site_secret
from .._node.state_files import saved_states
from .strategies import ServerOptimizer

# A pair as `flwr run --run-config` takes it, such as lr=0.1 or name="a b".
_PAIR = re.compile(r"""\s*([^\s=]+)=("(?:[^"\\]|\\.)*"|'[^']*'|\S+)\s*""")


class Settings:
    """The settings of one process.

    Args:
        directory: That of the app.
        arguments: Options `--run-config`, `--node-config` and `--roles`, each with pairs, of which the last value
            counts. Any others are those of a script.
        workspace: The fields of `Workspace` in Swift. Its `FlowerContext` explains the attributes.
    """

    def __init__(self, directory: str, arguments: list[str], workspace: dict[str, Any]) -> None:
        parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
        for option in "--run-config", "--node-config", "--roles":
            parser.add_argument(option, nargs="?", const="", action="append", default=[])
        options, self.script_arguments = parser.parse_known_args(arguments)
        self.directory = directory
        self.run_config = dict(pairs(options.run_config))
        self.node_config = dict(pairs(options.node_config))
        self.roles = dict(pairs(options.roles))
        # Only the worker of a real run has a state.
        has_secret = "state" in workspace and os.environ.get("BYZSGD_REPRODUCIBLE") != "1"
        self.secret = site_secret(workspace["state"]) if has_secret else None
        self.is_restarted = "output" in workspace and any(saved_states(workspace.get("state"), sys.maxsize))
        context = workspace["app"]
        self.workers: int = context["workers"]
        self.worker: int = context["worker"]
        self.random_stream: int = context["random_stream"]
        self.server_optimizer = ServerOptimizer.of_run(
            context["server_learning_rate"], context.get("server_momentum", {})
        )
        self.is_weighted: bool = context["is_weighted"]
        self.server: dict[str, Any] = context.get("server", {})
        self.client: dict[str, Any] = context.get("client", {})


def pairs(texts: list[str]) -> Iterator[tuple[str, Any]]:
    """The keys and values in texts such as `lr=0.1 name="a b"`."""
    for text in texts:
        try:
            if _PAIR.sub("", text):
                raise ValueError(text)
            yield from ((key, read_toml(f"value = {value}")["value"]) for key, value in _PAIR.findall(text))
        except ValueError:
            raise ProgramError(f"""{text!r} must be pairs with texts in quotes, as in 'lr=0.1 name="a b"'""") from None


def read_toml(text: str) -> dict[str, Any]:
    """Raises a ValueError if the text is invalid."""
    if sys.version_info >= (3, 11):
        import tomllib
    else:
        # Flower depends on it.
        import tomli as tomllib
    return tomllib.loads(text)
