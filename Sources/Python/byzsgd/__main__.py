"""Runs a program for a node: `python DIRECTORY/byzsgd PROGRAM ARGUMENT...`.

PROGRAM may also be the directory of a Flower app.

With `--functions` in place of PROGRAM, calls functions in any file. Documentation/internals.md has the
protocol. With `--ledgers DIRECTORY...`, prints what these have spent.

`python -m byzsgd` is the same as the command `byzsgd`.
"""

from __future__ import annotations

import contextlib
import faulthandler
import functools
import gc
import importlib.util
import json
import os
import pathlib
import sys
import traceback
import types
from collections.abc import Callable, Iterator
from importlib.machinery import ModuleSpec
from typing import Any, NoReturn


def missing(error: ModuleNotFoundError) -> str:
    """The message for a module that is not installed."""
    advice = install(error.name or "")
    if "BYZSGD_IN_SANDBOX" in os.environ:
        advice = f"if it is outside of site-packages, grant its directory with --allow-path PATH; otherwise {advice}"
    return f"{sys.executable} lacks the module {error.name}: {advice}"


def install(module: str) -> str:
    """How to install a module."""
    module = module.partition(".")[0]
    if module in ("cloudpickle", "flwr", "opacus"):
        return f"{sys.executable} -m pip install {module}"
    packaged = {"numpy": "python3-numpy", "torch": "python3-torch"}.get(module)
    if not packaged:
        # It may be the user's own module, and an attacker can publish a package with its name.
        return f"install its package, or if {module}.py is yours, move it and the program into a directory of their own"
    pip = f"{sys.executable} -m pip install {module}"
    return f"apt-get install {packaged}, or {pip}" if sys.executable == "/usr/bin/python3" else pip


def advice_on_access(error: BaseException) -> str:
    """What to do about a file, a module or a variable that the program cannot reach."""
    # Libraries wrap errors of the system in their own, and a missing variable is a KeyError.
    is_system = any(isinstance(each, (OSError, ImportError)) for each in (error, error.__cause__, error.__context__))
    frames = traceback.extract_tb(error.__traceback__)
    is_variable = isinstance(error, KeyError) and frames[-1].filename in (os.__file__, "<frozen os>")
    if "BYZSGD_IN_SANDBOX" in os.environ and (is_system or is_variable) and not is_missing_on_host(error):
        return (
            ". Its sandbox has no network, and only the working directory is writable. Grant files, such as a model "
            "that you have downloaded, with --allow-path PATH; see also --allow-variable NAME and --allow-network"
        )
    if "BYZSGD_TRY" in os.environ and isinstance(error, FileNotFoundError):
        return "; if the file is in another directory, set worker.path with --data, or server.path with --test-data"
    return "; this environment variable is not set, and other hosts get only those in launch.environment" * is_variable


def is_missing_on_host(error: BaseException) -> bool:
    """Whether a sandboxed program lacks a file in a directory that it sees as the host has it."""
    # NumPy names the file only in its message. A missing command is looked for in other directories.
    named = getattr(error, "filename", None) or str(error).rpartition(" not found.")[0]
    is_command = any(frame.name == "_execute_child" for frame in traceback.extract_tb(error.__traceback__))
    if not isinstance(error, FileNotFoundError) or not named or is_command:
        return False
    path = pathlib.Path(os.path.abspath(str(named)))
    directory = next(parent for parent in path.parents if os.path.exists(parent))
    # The sandbox has empty file systems of its own there.
    empty = {os.stat(each).st_dev for each in ("/", "/tmp", os.environ["HOME"])}
    return directory.is_relative_to(os.getcwd()) and os.getcwd() != "/" or directory.stat().st_dev not in empty


@contextlib.contextmanager
def hidden_from_collector() -> Iterator[None]:
    """Keeps the objects of a large import from the garbage collector, which would search them again and again in vain.

    All objects that exist at the end are still freed with their last reference, but no longer as parts of a cycle.
    """
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
        gc.freeze()
    finally:
        if was_enabled:
            gc.enable()


class AfterImport:
    """Calls `prepare` with the package `name` when the program imports it. Other programs need no such package."""

    def __init__(self, name: str, prepare: Callable[[Any], object]) -> None:
        self.name = name
        self.prepare = prepare
        self.is_searching = False

    def find_spec(self, name: str, path: Any, target: Any = None) -> ModuleSpec | None:
        """Called for each import, and by programs that only look whether a module exists."""
        if name != self.name or self.is_searching:
            return None
        self.is_searching = True
        try:
            spec = importlib.util.find_spec(name)
        finally:
            self.is_searching = False
        if spec and spec.loader:
            execute = spec.loader.exec_module

            def execute_and_prepare(module: Any) -> None:
                with hidden_from_collector():
                    execute(module)
                self.prepare(module)

            spec.loader.exec_module = execute_and_prepare  # type: ignore[method-assign]
        return spec


def run(path: str) -> None:
    """Runs the Python source at `path` as the main module, but no other content, such as an archive."""
    with open(path, "rb") as file:
        source = compile(file.read(), path, "exec")
    module = types.ModuleType("__main__")
    module.__file__ = path
    sys.modules["__main__"] = module
    exec(source, module.__dict__)


def serve_program(bridge: Any, path: str) -> None:
    """Runs a program that connects to its node by itself."""
    try:
        run(path)
    except SystemExit as end:
        if end.code or not bridge.joined:
            raise
    if not bridge.joined:
        raise _errors.ProgramError(
            "it did not call byzsgd.train, byzsgd.join or byzsgd.tasks, and has no trainer with a JoinCallback"
        )
    bridge.joined.leave()


def print_ledgers(directories: list[str]) -> NoReturn:
    """Ends this process with the status of `byzsgd ledger`."""
    try:
        from byzsgd._errors import ProgramError
        from byzsgd._privacy.ledger import Ledger
    except ModuleNotFoundError as error:
        sys.exit(missing(error))
    try:
        print("\n\n".join(Ledger(directory).statement() for directory in directories))
    except ProgramError as error:
        sys.exit(str(error))
    sys.exit()


@functools.cache
def print_once(text: str) -> None:
    """In a simulation, all workers of this process may meet the same error."""
    print(text, end="", file=sys.stderr, flush=True)


def explain(error: BaseException) -> str:
    """The node's message for an exception of the program. If a traceback can help, this prints it."""
    if isinstance(error, _errors.ProgramError):
        return f"{error}{advice_on_access(error)}"
    if isinstance(error, ModuleNotFoundError):
        other = "set BYZSGD_PYTHON to another Python (for other hosts, launch.python)"
        return f"{missing(error)}, or {other}"
    # Without the frames of this package.
    frames = [
        frame for frame in traceback.extract_tb(error.__traceback__) if not frame.filename.startswith(package + os.sep)
    ]
    lines = traceback.format_list(frames) + traceback.format_exception_only(type(error), error)
    print_once("Traceback (most recent call last):\n" + "".join(lines))
    if not program.endswith(".py"):
        top = program if "app" in order else "."
        prefix = f"{program}/" if "app" in order else "/"
        own = [frame for frame in frames if frame.filename.startswith(prefix) and "-packages/" not in frame.filename]
        location = f" ({os.path.relpath(own[-1].filename, top)}, line {own[-1].lineno})" if own else ""
    else:
        # The second name is that of functions from a notebook.
        own = [frame for frame in frames if frame.filename in (program, "<dynamic-code>")]
        location = f" (line {own[-1].lineno})" if own else ""
    # The status with which argparse rejects a command line.
    is_usage = isinstance(error, SystemExit) and error.code == 2
    hint = "; give the program its arguments in model.arguments, or after --" * is_usage
    return f"{lines[-1].strip()}{location}{_errors.annotation(error)}{hint}{advice_on_access(error)}"


def fail(message: str) -> NoReturn:
    """Reports an error to the node before the bridge is open, and ends this process."""
    os.write(0, json.dumps({"error": message}).encode() + b"\n")
    sys.exit(1)


if __name__ == "__main__":
    if __package__:  # python -m byzsgd
        from ._client.program import main

        main()
    program = sys.argv[1]
    sys.argv = sys.argv[1:]
    package = os.path.dirname(os.path.abspath(__file__))
    if program == "--ledgers":
        sys.path[0] = os.path.dirname(package)
        print_ledgers(sys.argv[1:])
    # These modules come from this directory, and not as parts of the package, which imports NumPy.
    from _node import ranks  # type: ignore[import-not-found]

    if order := json.loads(os.environ.pop("BYZSGD_WORKSPACE", "{}")):
        from _node import workspace

        try:
            program = workspace.enter(program, order)
        except OSError as error:
            fail(str(error))
        sys.argv[0] = program
    if program != "--functions":
        ranks.begin(package)
    faulthandler.enable()
    if program == "--functions":
        # Libraries read this variable when they are loaded. The host's other nodes need the cores.
        os.environ.setdefault("OMP_NUM_THREADS", "1")
    try:
        # This package, even if another version is installed.
        sys.path[0] = os.path.dirname(package)
        from byzsgd import _errors
        from byzsgd._node import bridge as _bridge
        from byzsgd._node import inputs, process, secret
    except ModuleNotFoundError as error:
        fail(missing(error))
    if program == "--functions":
        # Nothing in the current directory may be imported.
        del sys.path[0]
    else:
        # As if the program had been started directly.
        sys.path[0] = program if "app" in order else os.path.dirname(os.path.abspath(program))
    sys.path.append(os.path.dirname(package))
    bridge = _bridge.Bridge.open()
    bridge.explain = explain
    if bridge.lists_inputs:
        code = program if "app" in order else os.path.dirname(program)
        bridge.inputs = inputs.Inputs(copies=[os.getcwd(), code] if order else [])
    try:
        if program == "--functions":
            from byzsgd._node import functions

            functions.serve(bridge)
        secret.seed_generators(bridge.seed)
        sys.meta_path.insert(0, AfterImport("torch", lambda torch: bridge.seed_torch(torch)))
        sys.meta_path.insert(
            0, AfterImport("opacus", lambda _: importlib.import_module("byzsgd._node.noise").hide_noise())
        )
        process.choose_gpu(os.environ)
        process.keep_freed_memory(os.environ)
        # Progress bars would fill the node's log.
        os.environ.setdefault("TQDM_DISABLE", "1")
        if "app" in order:
            from byzsgd._flower.program import serve

            serve(bridge, program, sys.argv[1:], order)
        else:
            serve_program(bridge, program)
    except _bridge.NodeGone:
        pass
    except BaseException as error:
        bridge.fail(error)
        sys.exit(1)
