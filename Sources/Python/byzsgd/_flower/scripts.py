"""Apps that are scripts. Flower's functions that would open a port or start Ray are replaced."""

from __future__ import annotations

import contextlib
import functools
import gc
import importlib
import os
import pickle
import queue
import shlex
import signal
import sys
import threading
import traceback
from collections.abc import Callable
from pathlib import Path
from types import ModuleType
from typing import Any

from flwr.clientapp import ClientApp

from .._errors import ProgramError, UnsupportedError, warn
from .._node.workspace import making_room
from . import legacy
from .app import App, Result
from .isolation import Environment, pickled_without_generators
from .output import refuse
from .settings import Settings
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
        words = [word.replace("{index}", str(settings.worker)) for word in words]
        sys.argv[:] = [str(path), *(word.replace("{count}", str(settings.workers)) for word in words)]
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
        self.node_config = {"num-partitions": count, **self.node_config}
        workers = self.settings.workers
        mismatch = f"the script simulates {count} clients, but the run has {workers} workers"
        if count < workers:
            refuse(f"{mismatch}: make the numbers equal")
        if count > workers > 1:
            warn(f"{mismatch}, so the data of the other clients are not used: make the numbers equal")

    def with_client(self, function: Callable[[ClientApp], Result]) -> Result:
        # The previous copy may hold all data in a cycle.
        gc.collect()
        pickled = pickled_without_generators(self._client)
        # Ray's processes inherit it.
        self._client_globals.environment = Environment()
        with self._client_globals.active():
            client = pickle.loads(pickled)
            del pickled
            return function(client)


class ScriptPair(Scripts):
    """Scripts that call `start_server` and `start_client`.

    Both calls return only after the last round, so the client's script has a thread. The two threads take turns.
    """

    def __init__(self, settings: Settings) -> None:
        super().__init__(settings)
        self._working = Path.cwd()
        self._thread = threading.Thread(target=self._run_client, daemon=True)
        # None lets `start_client` return.
        self._calls: queue.SimpleQueue[Callable[[ClientApp], Any] | None] = queue.SimpleQueue()
        # For each call, its result or its exception.
        self._answers: queue.SimpleQueue[Any] = queue.SimpleQueue()
        # Why the script has not reached `start_client`.
        self._failure: BaseException | None = None
        self._has_connected = False
        # Python permits handlers only in the main thread. The node handles signals anyway.
        set_handler = signal.signal
        signal.signal = lambda *arguments: None if self._is_in_client else set_handler(*arguments)

    @property
    def _is_in_client(self) -> bool:
        return threading.current_thread() is self._thread and os.getpid() == self._process

    def with_client(self, function: Callable[[ClientApp], Result] | None) -> Result:
        if self._failure:
            raise self._failure
        with self._client_globals.active():
            self._calls.put(function)
            if not self._has_connected:
                self._thread.start()
            answer = self._answers.get()
        if isinstance(answer, BaseException):
            self._failure = None if self._has_connected else answer
            raise answer
        return answer

    def end_client(self) -> None:
        if self._has_connected:
            self.with_client(None)

    def _start_server(self, site: Site, *_: Any, **options: Any) -> Any:
        self._note_start()
        return legacy.run_server(site, **options)

    def _run_client(self) -> None:
        def run() -> None:
            if self._has_connected:
                raise ProgramError("model.client: after start_client, a directory existed already: pass exist_ok=True")
            self._run(self.settings.client, "model.client")
            if not self._has_connected:
                raise ProgramError("model.client has ended without calling start_client")

        self._answer(lambda: making_room(run, self._working))

    def _start_client(self, *_: Any, client: Any = None, client_fn: Any = None, **options: Any) -> None:
        if not self._is_in_client:
            refuse("the app starts a client in its server, or in another thread or process: start it in model.client")
        if self._has_connected:
            # The script reconnects after the last round.
            sys.exit()
        app = ClientApp(client_fn=client_fn or (lambda context: client.to_client()))
        self._has_connected = True
        while function := self._calls.get():
            self._answer(functools.partial(function, app))

    def _answer(self, function: Callable[[], Any]) -> None:
        try:
            self._answers.put(function())
        except BaseException as error:
            self._answers.put(error)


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
