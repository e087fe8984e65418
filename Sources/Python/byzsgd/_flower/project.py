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


def component_modules(project: str) -> dict[str, str]:
    """The modules of the `serverapp` and the `clientapp` that the text of a Flower app's `pyproject.toml` names.

    Raises a ValueError if it names none.
    """
    table: Any = read_toml(project)
    for key in "tool", "flwr", "app", "components":
        table = table.get(key) if isinstance(table, dict) else None
    modules = {}
    for component in "serverapp", "clientapp":
        reference = table.get(component) if isinstance(table, dict) else None
        match = re.fullmatch(r"(\w+(?:\.\w+)*):[\w.]+", reference) if isinstance(reference, str) else None
        if not match:
            raise ValueError(f'a Flower app needs {component} = "MODULE:OBJECT" in [tool.flwr.app.components]')
        modules[component] = match[1]
    return modules


class Project(App):
    def __init__(self, settings: Settings) -> None:
        super().__init__(settings)
        try:
            text = Path(settings.directory, "pyproject.toml").read_text(encoding="utf-8")
            self._modules = component_modules(text)
        except ValueError as error:
            raise ProgramError(f"pyproject.toml: {error}") from None
        self._app = read_toml(text)["tool"]["flwr"]["app"]
        if others := settings.script_arguments:
            raise ProgramError(
                f"a Flower app takes no argument {others[0]!r}: use model.run_config, or --run-config 'KEY=VALUE ...'"
            )
        self.run_config = dict(flattened(self._app.get("config", {})))
        for key, value in settings.run_config.items():
            self._check_key(key)
            self.run_config[key] = value

    def run_server(self, site: Site) -> None:
        site.run_server_app(self._load("serverapp"))

    def run_client(self, service: Service) -> None:
        service.serve(lambda _: self._load("clientapp"))

    def _load(self, component: str) -> Any:
        """Imports the `serverapp` or the `clientapp`."""
        name = self._modules[component]
        # Only the app's own files have been read, and compared with those of other sites.
        stem = os.path.join(self.settings.directory, *name.split("."))
        if not os.path.isfile(f"{stem}.py") and not os.path.isfile(f"{stem}/__init__.py"):
            raise ProgramError(f"its {component} is in the module {name}, but there is no {stem}.py")
        module = importlib.import_module(name)
        attributes = self._app["components"][component].partition(":")[2]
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
