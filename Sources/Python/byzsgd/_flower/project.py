"""An app's `pyproject.toml`, and the settings that the topology adds to it."""

from __future__ import annotations

import argparse
import difflib
import functools
import importlib
import os
import re
from collections.abc import Iterator, Mapping
from typing import Any

from .._errors import ProgramError, UnsupportedError, some
from .._node.needs import component_modules, read_toml

# A pair as `flwr run --run-config` takes it, such as lr=0.1 or name="a b".
_PAIR = re.compile(r"""\s*([^\s=]+)=("(?:[^"\\]|\\.)*"|'[^']*'|\S+)\s*""")


class Project:
    """An app, none of whose code has run yet.

    Args:
        path: Its `pyproject.toml`.
        arguments: Options `--run-config`, `--node-config` and `--roles`, each with pairs. The last value counts.

    Attributes:
        directory: The app's directory.
        run_config: The app's own values, replaced by those of the arguments.
        node_config: What the arguments say for this node.
        roles: The roles of arrays, by patterns of their names.
    """

    def __init__(self, path: str, arguments: list[str]) -> None:
        self.directory = os.path.dirname(os.path.abspath(path))
        try:
            with open(path, encoding="utf-8") as file:
                self._text = file.read()
            self._modules = component_modules(self._text)
        except ValueError as error:
            raise ProgramError(str(error)) from None
        self._app = read_toml(self._text)["tool"]["flwr"]["app"]
        parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
        for option in "--run-config", "--node-config", "--roles":
            parser.add_argument(option, nargs="?", const="", action="append", default=[])
        options, others = parser.parse_known_args(arguments)
        if others:
            raise ProgramError(
                f"a Flower app takes no argument {others[0]!r}: use model.run_config, or --run-config 'KEY=VALUE ...'"
            )
        self.run_config = dict(flattened(self._app.get("config", {})))
        for key, value in pairs(options.run_config):
            self._check_key(key)
            self.run_config[key] = value
        self.node_config = dict(pairs(options.node_config))
        self.roles = dict(pairs(options.roles))

    def load(self, component: str) -> Any:
        """Imports the `serverapp` or the `clientapp`."""
        name = self._modules[component]
        # Only the app's own files have been read, and compared with those of other sites.
        stem = os.path.join(self.directory, *name.split("."))
        if not os.path.isfile(f"{stem}.py") and not os.path.isfile(f"{stem}/__init__.py"):
            raise ProgramError(f"its {component} is in the module {name}, but there is no {stem}.py")
        module = importlib.import_module(name)
        attributes = self._app["components"][component].partition(":")[2]
        try:
            return functools.reduce(getattr, attributes.split("."), module)
        except AttributeError:
            raise ProgramError(f"its {component} is {name}:{attributes}, but that module has no such object") from None

    def check_api(self, client: Any) -> None:
        """Refuses an app that does not use the Message API. Both components must have been loaded."""
        try:
            # Flower raises this error before anything is registered.
            client.train()
            return
        except ValueError:
            pass
        names = [name for module in self._modules.values() for name in vars(importlib.import_module(module))]
        if any(name.lower().startswith("secagg") for name in names):
            raise UnsupportedError(
                "secure aggregation hides the sites' updates, which servers must compare to find attackers: remove it, "
                "and use the Message API"
            )
        raise UnsupportedError(
            "the app uses Flower's older API with client_fn and NumPyClient: upgrade it to the Message API, with "
            "@app.train() and a strategy of flwr.serverapp.strategy"
        )

    def _check_key(self, key: str) -> None:
        if key in self.run_config:
            return
        near = difflib.get_close_matches(key, self.run_config, n=1)
        advice = f"did you mean {near[0]}?" if near else f"it has {some(list(self.run_config)) or 'none'}"
        raise ProgramError(f"run_config: [tool.flwr.app.config] has no key {key!r}; {advice}")


def flattened(table: Mapping[str, Any], prefix: str = "") -> Iterator[tuple[str, Any]]:
    """The values of nested tables, with dots between the parts of their keys, as Flower has them."""
    for key, value in table.items():
        if isinstance(value, dict):
            yield from flattened(value, f"{prefix}{key}.")
        else:
            yield f"{prefix}{key}", value


def pairs(texts: list[str]) -> Iterator[tuple[str, Any]]:
    """The keys and values in texts such as `lr=0.1 name="a b"`."""
    for text in texts:
        try:
            if _PAIR.sub("", text):
                raise ValueError(text)
            yield from ((key, read_toml(f"value = {value}")["value"]) for key, value in _PAIR.findall(text))
        except ValueError:
            raise ProgramError(f"""{text!r} must be pairs with texts in quotes, as in 'lr=0.1 name="a b"'""") from None
