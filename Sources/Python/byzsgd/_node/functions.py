"""Calls a user's aggregation rules and attacks, which a topology names as python:FILE.py:NAME."""

from __future__ import annotations

import contextlib
import importlib
import importlib.util
import inspect
import mmap
import os
import sys
from collections.abc import Callable, Iterator
from types import ModuleType
from typing import Any, NoReturn

import numpy as np
from numpy.typing import NDArray

from .._errors import ProgramError
from .bridge import Bridge


def serve(bridge: Bridge) -> NoReturn:
    """Answers the node's requests until it needs no more."""
    bridge.answer({})
    memory = None
    while True:
        request = bridge.receive()
        with local_imports(request["location"]):
            memory = perform(request, bridge, memory)
        bridge.answer({})


def perform(request: dict[str, Any], bridge: Bridge, memory: mmap.mmap | None) -> mmap.mmap | None:
    """Performs a request. Returns the mapped memory, for the next request."""
    count = request["count"]
    length = request["length"]
    label = f"{request['location']}:{request['name']}"
    function = find(request["location"], request["name"])
    if count == 0:
        # Only checks that the function exists and accepts the parameters.
        matching(function, {}, request["parameters"], label, 0 if inspect.isclass(function) else 1)
        return memory
    rows = count + sum(each["count"] for each in request["further"]) + 1
    if memory is None or len(memory) < 4 * rows * length:
        memory = mmap.mmap(bridge.memory, 0)
    vectors = np.frombuffer(memory, np.float32, rows * length).reshape(rows, length)
    facts = {**facts_of(request, vectors[count:-1]), **request["parameters"]}
    result = call(function, vectors[:count], facts, request["parameters"], label)
    if result is None:
        raise ProgramError(f"{label} must return an array of {length} numbers, not None")
    result = np.asarray(result, dtype=np.float32)
    if result.shape != (length,):
        raise ProgramError(f"{label} must return an array of {length} numbers, not one of shape {result.shape}")
    vectors[-1] = result
    return memory


def facts_of(request: dict[str, Any], rows: NDArray[Any]) -> dict[str, Any]:
    """What a function can get besides its first argument. `rows` are the vectors that follow this argument."""
    facts = dict(request["facts"])
    if "names" in facts:
        facts["tensors"] = {name: tuple(shape) for name, shape in zip(facts.pop("names"), facts.pop("shapes"))}
        facts.setdefault("receiver", None)
    for each in request["further"]:
        own = rows[: each["count"]]
        rows = rows[each["count"] :]
        facts[each["name"]] = None if not len(own) else own if each["name"] == "deviations" else own[0]
    return facts


@contextlib.contextmanager
def local_imports(path: str) -> Iterator[None]:
    """Lets a file import modules from its directory. Others may have modules of the same names in theirs."""
    directory = os.path.dirname(path)
    if not directory:
        yield
        return
    own = _local_modules.setdefault(directory, {})
    known = set(sys.modules)
    sys.path.insert(0, directory)
    sys.modules.update(own)
    try:
        yield
    finally:
        sys.path.remove(directory)
        for name in sys.modules.keys() - known:
            file = os.path.abspath(getattr(sys.modules[name], "__file__", None) or "/")
            # The directory may contain a virtual environment, whose packages are the same for all files.
            if file.startswith(directory + os.sep) and "-packages" + os.sep not in file:
                own[name] = sys.modules[name]
        for name in own:
            sys.modules.pop(name, None)


# Entries are never removed.
_modules: dict[str, ModuleType] = {}  # By file.
_local_modules: dict[str, dict[str, ModuleType]] = {}  # What the files of a directory have imported from it.
_functions: dict[tuple[str, str], Any] = {}  # By file and name.
_objects: dict[tuple[Any, ...], Any] = {}  # By class and arguments.
_signatures: dict[int, list[inspect.Parameter]] = {}  # By the identity of the function.


# The only installed module whose functions a topology can name, and its packages with rules and attacks. Data from
# peers reaches these functions, and other modules have functions that execute such data.
MODULE = "byzfl"
PARTS = (f"{MODULE}.aggregators.", f"{MODULE}.attacks.")


def find(path: str, name: str) -> Callable[..., Any]:
    """The function or class `name` in a file, or the class in ByzFL."""
    if (path, name) not in _functions:
        if path not in _modules:
            _modules[path] = imported(path)
        found = getattr(_modules[path], name, None)
        if path == MODULE and not (inspect.isclass(found) and found.__module__.startswith(PARTS)):
            raise ProgramError(f"{path} has no aggregator or attack '{name}'")
        if not callable(found):
            raise ProgramError(f"{path} has no function or class '{name}'")
        if (
            path != MODULE
            and (inspect.isroutine(found) or inspect.isclass(found))
            and not is_own(found, _modules[path])
        ):
            raise ProgramError(f"{path} only imports '{name}': define a function that calls it")
        _functions[path, name] = found
    return _functions[path, name]


def is_own(found: Any, module: ModuleType) -> bool:
    """Whether a function or class was defined in a module's file, or in the same directory."""
    origin = sys.modules.get(getattr(found, "__module__", None) or "")
    file = getattr(origin, "__file__", None) or ""
    directory = os.path.dirname(module.__file__ or "")
    return origin is module or bool(file) and os.path.dirname(os.path.abspath(file)) == directory


def imported(path: str) -> ModuleType:
    """Imports a file, or ByzFL."""
    if path == MODULE:
        return importlib.import_module(path)
    if not path.endswith(".py"):
        raise ProgramError(f"{path} is not a Python file")
    if not os.path.isfile(path):
        raise ProgramError(f"there is no file {path}")
    specification = importlib.util.spec_from_file_location(os.path.basename(path)[:-3], path)
    assert specification and specification.loader, "the name ends in .py"
    module = importlib.util.module_from_spec(specification)
    # Dataclasses, for example, look up the module of a class.
    sys.modules.setdefault(specification.name, module)
    specification.loader.exec_module(module)
    return module


# The facts that can differ from call to call.
CHANGING = ("step", "seed", "rate", "receiver", "model", "own", "deviations")


def call(
    function: Callable[..., Any], vectors: NDArray[Any], facts: dict[str, Any], parameters: dict[str, Any], label: str
) -> Any:
    """Calls a function.

    For a class, makes an object with the facts that never change, and calls it with the others that it has parameters
    for.
    """
    if inspect.isclass(function):
        step = {name: facts.pop(name) for name in CHANGING if name in facts and name not in parameters}
        key = label, repr(sorted(facts.items()))
        if key not in _objects:
            _objects[key] = function(**matching(function, facts, parameters, label))
        return _objects[key](vectors, **matching(_objects[key], step, {}, label, given=1))
    return function(vectors, **matching(function, facts, parameters, label, given=1))


def matching(
    function: Callable[..., Any], facts: dict[str, Any], parameters: dict[str, Any], label: str, given: int = 0
) -> dict[str, Any]:
    """The `facts` for which the function has a parameter. It must have one for each of the topology's `parameters`."""
    # Reading a signature takes longer than a call with small vectors.
    if id(function) not in _signatures:
        _signatures[id(function)] = list(inspect.signature(function).parameters.values())
    known = _signatures[id(function)]
    takes_all = any(parameter.kind == parameter.VAR_KEYWORD for parameter in known)
    names = {parameter.name for parameter in known[given:]}
    for name in parameters:
        if name not in names and not takes_all:
            raise ProgramError(f"{label} has no parameter '{name}'; it has {', '.join(sorted(names)) or 'none'}")
    return {name: value for name, value in facts.items() if name in names or takes_all}
