"""Calls a user's aggregation rules and attacks, which a topology names as python:FILE.py:NAME."""

from __future__ import annotations

import contextlib
import copy
import importlib
import importlib.util
import inspect
import mmap
import os
import sys
from collections.abc import Callable, Collection, Iterator
from types import ModuleType
from typing import Any, NoReturn

import numpy as np
from numpy.typing import NDArray

from .._errors import ProgramError
from .bridge import Bridge

# The facts: what a function gets if it has a parameter of that name.
COMMON_FACTS = "n", "f", "seed", "step", "steps", "rate", "tensors", "model"
RULE_FACTS = ("workers",)
ATTACK_FACTS = "rule", "receiver", "own", "deviations"
CONSTRUCTOR_FACTS = "n", "f", "steps", "tensors", "rule"
OFFER = (
    f"all functions can get {', '.join(COMMON_FACTS)}; rules also {', '.join(RULE_FACTS)}; "
    f"attacks also {', '.join(ATTACK_FACTS)}"
)


def serve(bridge: Bridge) -> NoReturn:
    """Answers the node's requests until it needs no more."""
    bridge.answer({})
    memory = None
    while True:
        request = bridge.receive()
        with local_imports(request["location"]):
            memory = perform(request, bridge, memory)
        bridge.answer({"stateful": inspect.isclass(find(request["location"], request["name"]))})


def perform(request: dict[str, Any], bridge: Bridge, memory: mmap.mmap | None) -> mmap.mmap | None:
    """Performs a request. Returns the mapped memory, for the next request."""
    count = request["count"]
    length = request["length"]
    label = f"{request['location']}:{request['name']}"
    function = find(request["location"], request["name"])
    withheld = request.get("withheld", ())
    if count == 0:
        # Only checks that the function exists and that its parameters can get values.
        is_class = inspect.isclass(function)
        possible = CONSTRUCTOR_FACTS if is_class else COMMON_FACTS + RULE_FACTS + ATTACK_FACTS
        matching(function, dict.fromkeys(possible), request["parameters"], label, withheld)
        return memory
    rows = count + sum(each["count"] for each in request["further"]) + 1
    if memory is None or len(memory) < 4 * rows * length:
        memory = mmap.mmap(bridge.memory, 0)
    vectors = np.frombuffer(memory, np.float32, rows * length).reshape(rows, length)
    parameters = request["parameters"]
    # An object may keep what it gets, and the next request overwrites the shared memory.
    inputs = vectors[:-1].copy() if inspect.isclass(function) else vectors[:-1]
    facts = facts_of(request, inputs[count:])
    if inspect.isclass(function):
        function = object_of(function, request, facts, label)
        facts = {name: value for name, value in facts.items() if name not in parameters}
        parameters = {}
    result = function(inputs[:count], **matching(function, facts, parameters, label, withheld))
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
    for each in request["further"]:
        own = rows[: each["count"]]
        rows = rows[each["count"] :]
        facts[each["name"]] = None if not len(own) else own if each["name"] == "deviations" else own[0]
    return {name: facts.get(name) for name in COMMON_FACTS + (ATTACK_FACTS if "rule" in facts else RULE_FACTS)}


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
_objects: dict[tuple[Any, ...], Any] = {}  # By class, owner and arguments.
_signatures: dict[tuple[str, bool], list[inspect.Parameter]] = {}  # By label, and whether of a constructor.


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


def object_of(kind: type, request: dict[str, Any], facts: dict[str, Any], label: str) -> Callable[..., Any]:
    """The object that serves a request. Each server has its own rule, and the attackers of a role share an attack."""
    constant = {name: value for name, value in facts.items() if name in CONSTRUCTOR_FACTS}
    arguments = matching(kind, constant, request["parameters"], label)
    wanted = request.get("object")
    owner = wanted["number"] if wanted else (facts["n"], facts["f"])
    key = label, owner, repr(sorted(arguments.items()))
    if key not in _objects:
        _objects[key] = kind(**arguments)
    if not (wanted and wanted["is_copy"]):
        return _objects[key]
    try:
        return copy.deepcopy(_objects[key])
    except Exception as error:
        raise ProgramError(f"attackers try vectors on copies of {label}, but copy.deepcopy failed: {error}") from error


def matching(
    function: Callable[..., Any],
    facts: dict[str, Any],
    parameters: dict[str, Any],
    label: str,
    withheld: Collection[str] = (),
) -> dict[str, Any]:
    """The keyword arguments: all `parameters` of the topology, and the `facts` that the function names.

    `withheld` are the parameters in the topology that configure the fault, and not its function.
    """
    is_class = inspect.isclass(function)
    # Reading a signature takes longer than a call with small vectors.
    if (label, is_class) not in _signatures:
        _signatures[label, is_class] = list(inspect.signature(function).parameters.values())
    known = _signatures[label, is_class][0 if is_class else 1 :]
    takes_all = any(each.kind == each.VAR_KEYWORD for each in known)
    defaults = {each.name: each.default for each in known if each.kind not in (each.VAR_KEYWORD, each.VAR_POSITIONAL)}
    for name in parameters:
        if name not in defaults and not takes_all:
            raise ProgramError(f"{label} has no parameter '{name}'; it has {', '.join(sorted(defaults)) or 'none'}")
    values = {**facts, **parameters}
    for name, default in defaults.items():
        if name in withheld:
            raise ProgramError(f"{label} never gets '{name}', which is a parameter of the fault; rename yours")
        # A default suggests another meaning of the name, except in the usual f=0, and in ByzFL's classes.
        has_own_value = default is not None and default is not inspect.Parameter.empty and name != "f"
        if has_own_value and name in facts and name not in parameters and not label.startswith(f"{MODULE}:"):
            raise ProgramError(
                f"{label} has a default for '{name}', the name of a value of the run; rename the parameter, or remove "
                "its default to get that value"
            )
        if default is inspect.Parameter.empty and name not in values:
            offer = f"a constructor can get {', '.join(facts)}, and __call__ the rest" if is_class else OFFER
            raise ProgramError(f"{label} gets no value for '{name}': {offer}; for a number, append :{name}=1")
    return {name: value for name, value in values.items() if name in defaults or takes_all}
