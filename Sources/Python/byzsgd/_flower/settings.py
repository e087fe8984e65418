"""What the topology says about an app."""

from __future__ import annotations

import argparse
import os
import re
import sys
from collections.abc import Iterator
from typing import Any, NoReturn

from .._errors import ProgramError, annotate, some
from .._node.secret import site_secret
from .._node.state_files import saved_states
from .strategies import ServerOptimizer

# A pair as `flwr run --run-config` takes it, such as lr=0.1 or name="a b".
_PAIR = re.compile(r"""\s*([^\s=]+)=("(?:[^"\\]|\\.)*"|'[^']*'|\S+)\s*""")

PARTITION_ADVICE = "To number the workers, set model.node_config: {partition-id: '{index}', num-partitions: '{count}'}"


class NodeConfig(dict[str, Any]):
    """A client's `context.node_config`. The error for a missing key says where to state it."""

    def __missing__(self, key: str) -> NoReturn:
        error = KeyError(key)
        is_partition = key in ("partition-id", "num-partitions")
        advice = PARTITION_ADVICE if is_partition else "State it in the node_config of the model or of the worker"
        annotate(error, f"This worker's node_config has {some(list(self)) or 'no keys'}. {advice}")
        raise error


class Settings:
    """The settings of one process.

    Args:
        directory: That of the app.
        arguments: Options `--run-config`, `--node-config`, `--roles` and `--metric-names`, each with pairs, of which
            the last value counts. Any others are those of a script.
        workspace: The fields of `Workspace` in Swift. Its `FlowerContext` explains the attributes.
    """

    def __init__(self, directory: str, arguments: list[str], workspace: dict[str, Any]) -> None:
        parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
        for option in "--run-config", "--node-config", "--roles", "--metric-names":
            parser.add_argument(option, nargs="?", const="", action="append", default=[])
        options, self.script_arguments = parser.parse_known_args(arguments)
        self.directory = directory
        self.run_config = dict(pairs(options.run_config))
        self.roles = dict(pairs(options.roles))
        self.metric_names = dict(pairs(options.metric_names))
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
        self.rule: str = context["rule"]
        self.is_weighted = self.rule == "fedavg"
        self.server: dict[str, Any] = context.get("server", {})
        self.client: dict[str, Any] = context.get("client", {})
        self.gets_partition_keys: bool = context["gets_partition_keys"]
        self.node_config = NodeConfig((key, self._resolved(value)) for key, value in pairs(options.node_config))
        if self.gets_partition_keys:
            self.node_config.update({"partition-id": self.worker, "num-partitions": self.workers})

    def filled(self, text: str) -> str:
        """`text` with the worker's index in place of `{index}`, and the number of workers in place of `{count}`."""
        return text.replace("{index}", str(self.worker)).replace("{count}", str(self.workers))

    def _resolved(self, value: Any) -> Any:
        if value in ("{index}", "{count}"):
            return int(self.filled(value))
        return self.filled(value) if isinstance(value, str) else value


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
