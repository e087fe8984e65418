"""An app whose `pyproject.toml` names a `ServerApp` and a `ClientApp`."""

from __future__ import annotations

import difflib
import functools
import importlib
import os
import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from .._errors import ProgramError, some
from .app import App
from .process import Service
from .settings import Settings, read_toml
from .site import Site


class Project(App):
    def __init__(self, settings: Settings) -> None:
        super().__init__(settings)
        try:
            project = read_toml(Path(settings.directory, "pyproject.toml").read_text(encoding="utf-8"))
        except ValueError as error:
            raise ProgramError(f"pyproject.toml: {error}") from None
        values = dict(flattened(project))
        self._components = {name: values.get(f"tool.flwr.app.components.{name}") for name in ("serverapp", "clientapp")}
        for name, reference in self._components.items():
            if not re.fullmatch(r"\w+(\.\w+)*:[\w.]+", str(reference)):
                raise ProgramError(
                    f'pyproject.toml has no {name} = "MODULE:OBJECT" in [tool.flwr.app.components]. If the app '
                    "consists of scripts, name them in the topology, or with --set model.server=FILE --set "
                    "model.client=FILE"
                )
        if others := settings.script_arguments:
            raise ProgramError(
                f"a Flower app takes no argument {others[0]!r}: use model.run_config, or --run-config 'KEY=VALUE ...'"
            )
        self.run_config = dict(flattened(project["tool"]["flwr"]["app"].get("config", {})))
        for key, value in settings.run_config.items():
            self._check_key(key)
            self.run_config[key] = value

    def run_server(self, site: Site) -> None:
        site.run_server_app(self._load("serverapp"))

    def run_client(self, service: Service) -> None:
        service.serve(lambda _: self._load("clientapp"))

    def _load(self, component: str) -> Any:
        """Imports the `serverapp` or the `clientapp`."""
        name, attributes = str(self._components[component]).split(":")
        # Only the app's own files have been read, and compared with those of other sites.
        stem = os.path.join(self.settings.directory, *name.split("."))
        if not os.path.isfile(f"{stem}.py") and not os.path.isfile(f"{stem}/__init__.py"):
            raise ProgramError(f"its {component} is in the module {name}, but there is no {stem}.py")
        module = importlib.import_module(name)
        try:
            return functools.reduce(getattr, attributes.split("."), module)
        except AttributeError:
            raise ProgramError(f"its {component} is {name}:{attributes}, but that module has no such object") from None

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
