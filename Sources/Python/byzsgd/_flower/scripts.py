"""Apps that are scripts. Flower's functions that would open a port or start Ray are replaced."""

from __future__ import annotations

import contextlib
import functools
import gc
import importlib
import os
import pickle
import shlex
import sys
import threading
import traceback
from pathlib import Path
from types import ModuleType
from typing import Any

from flwr.clientapp import ClientApp

from .._errors import ProgramError, UnsupportedError
from .._node.workspace import making_room
from . import legacy
from .app import App
from .generators import pickled_without_generators
from .output import refuse
from .process import Service
from .settings import PARTITION_ADVICE, Settings
from .site import Site


class Scripts(App):
    """The script of `model.server`, which must start Flower exactly once. Subclasses say how it may."""

    def __init__(self, settings: Settings) -> None:
        super().__init__(settings)
        if settings.run_config:
            raise UnsupportedError(
                "scripts have no --run-config: write their arguments in model.server and model.client"
            )
        self._process = os.getpid()
        self._has_started = False

    def run_server(self, site: Site) -> None:
        self._has_started = False
        replace("server", start_server=functools.partial(self._start_server, site))
        replace("client", start_client=self._start_client, start_numpy_client=self._start_client)
        replace(
            "simulation",
            start_simulation=functools.partial(self._start_simulation, site),
            run_simulation=functools.partial(self._run_simulation, site),
        )
        self._run(self.settings.server, "model.server")
        if not self._has_started:
            raise UnsupportedError(
                f"model.server: {self.settings.server['file']} has ended without calling start_server or "
                "start_simulation: check its arguments, and that it is not a launcher of other scripts"
            )

    def _run(self, script: dict[str, Any], field: str) -> None:
        """Runs a `FlowerScript` of Swift as the main module."""
        settings = self.settings
        path = Path(settings.directory, script["file"])
        # The working directory also has links to the data, to which the user's consent does not extend.
        if not path.is_file() or not path.resolve().is_relative_to(os.path.realpath(settings.directory)):
            raise UnsupportedError(f"{field}: the app has no file {script['file']}")
        try:
            words = shlex.split(script["arguments"])
        except ValueError as error:
            raise ProgramError(f"{field}: {error}") from None
        if script is (settings.client or settings.server):
            words += settings.script_arguments
        sys.argv[:] = [str(path), *map(settings.filled, words)]
        module = ModuleType("__main__")
        sys.modules["__main__"] = module
        module.__file__ = str(path)
        if script["is_module"]:
            module.__package__ = ".".join(Path(script["file"]).parent.parts)
            if module.__package__:
                importlib.import_module(module.__package__)
        else:
            sys.path.insert(0, str(path.parent))
        try:
            exec(compile(path.read_bytes(), path, "exec", dont_inherit=True), vars(module))
        except SystemExit as end:
            # Hydra, for example, prints an exception and exits.
            if end.code == 1 and end.__context__:
                raise end.__context__ from None
            if end.code:
                command = shlex.join([script["file"], *sys.argv[1:]])
                raise ProgramError(
                    f"{field}: '{command}' has exited: {exit_reason(end)}; check its arguments"
                ) from None

    def _note_start(self) -> None:
        if os.getpid() != self._process or threading.current_thread() is not threading.main_thread():
            refuse("the app starts a server in its client, or in another thread or process: start it in model.server")
        if self._has_started:
            refuse("the script starts Flower more than once, but a run trains one model: let it run one experiment")
        self._has_started = True

    def _start_server(self, site: Site, *_: Any, **options: Any) -> Any:
        refuse("model.server calls start_server: name the script that calls start_client in model.client")

    def _start_client(self, *_: Any, **options: Any) -> None:
        refuse("model.server starts a client, but each site needs its own: name the client's script in model.client")

    def _start_simulation(self, site: Site, *, client_fn: Any, num_clients: int | None = None, **options: Any) -> Any:
        if options.get("clients_ids") is not None or num_clients is None:
            refuse("start_simulation needs num_clients, and no clients_ids, as in all supported versions of Flower")
        self._simulate(ClientApp(client_fn=client_fn), num_clients)
        return legacy.run_server(site, **options)

    def _run_simulation(self, site: Site, server_app: Any, client_app: Any, num_supernodes: int, **_: Any) -> None:
        self._simulate(client_app, num_supernodes)
        site.run_server_app(server_app)

    def _simulate(self, client: ClientApp, count: int) -> None:
        refuse("model.server starts a simulation, which makes its own clients: leave out model.client")


class SimulationScript(Scripts):
    """A script that calls `start_simulation` or `run_simulation`. As with Ray, each message gets a pickled client."""

    def _simulate(self, client: ClientApp, count: int) -> None:
        self._note_start()
        self._client = client
        if self.settings.gets_partition_keys:
            self.settings.node_config["num-partitions"] = count
        # Without this key, Flower would pass the node's id to `client_fn(cid)`, which would choose another share.
        if "partition-id" not in self.settings.node_config:
            refuse(f"the script simulates clients, but the node_config lacks partition-id. {PARTITION_ADVICE}")
        workers = self.settings.workers
        if workers > 1 and count != workers:
            refuse(f"the script simulates {count} clients, but the run has {workers} workers: make the numbers equal")

    def client_source(self) -> Any:
        # Ray's processes inherit the script's arguments, variables, module path and directory.
        return pickled_without_generators(self._client), sys.argv, dict(os.environ), sys.path, os.getcwd()

    def run_client(self, service: Service) -> None:
        def load(source: Any) -> ClientApp:
            pickled, arguments, variables, path, directory = source
            sys.argv[:] = arguments
            os.environ.update(variables)
            sys.path[:] = path
            os.chdir(directory)
            # The previous copy may hold all data in a cycle.
            gc.collect()
            return pickle.loads(pickled)

        service.serve(load)


class ScriptPair(Scripts):
    """Scripts that call `start_server` and `start_client`. Both calls return after the last round."""

    def _start_server(self, site: Site, *_: Any, **options: Any) -> Any:
        self._note_start()
        return legacy.run_server(site, **options)

    def run_client(self, service: Service) -> None:
        def start_client(*others: Any, client: Any = None, client_fn: Any = None, **_: Any) -> None:
            if self._has_started:
                # The script reconnects after the last round.
                sys.exit()
            if threading.current_thread() is not threading.main_thread():
                refuse("the app starts a client in another thread: let model.client start one client itself")
            self._has_started = True
            app = ClientApp(client_fn=client_fn or (lambda context: client.to_client()))
            service.serve(lambda _: app)

        def run() -> None:
            if self._has_started:
                raise ProgramError("model.client: after start_client, a directory existed already: pass exist_ok=True")
            self._run(self.settings.client, "model.client")
            if not self._has_started:
                raise ProgramError("model.client has ended without calling start_client in its own process")

        replace("server", start_server=lambda *_, **__: self._note_start())
        replace("client", start_client=start_client, start_numpy_client=start_client)
        making_room(run, Path.cwd())


def exit_reason(end: SystemExit) -> str:
    """What argparse has printed, which may have been discarded, or else the status."""
    frame, _ = list(traceback.walk_tb(end.__traceback__))[-1]
    message = frame.f_locals.get("message") if frame.f_globals.get("__name__") == "argparse" else None
    return str(message or f"status {end.code!r}").strip()


def replace(package: str, **functions: Any) -> None:
    """Replaces functions of a package of Flower, in all modules from which some version exports them."""
    for name in f"flwr.{package}", f"flwr.{package}.app", f"flwr.compat.{package}.app":
        with contextlib.suppress(ModuleNotFoundError):
            vars(importlib.import_module(name)).update(functions)
