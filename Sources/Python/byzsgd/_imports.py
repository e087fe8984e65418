"""Finds the files that importing a module reads, without importing it."""

from __future__ import annotations

import importlib.util
import os
import pkgutil
import site
import sys
import sysconfig
from importlib.machinery import ModuleSpec, PathFinder
from types import ModuleType

from ._node.needs import Source


def imported_files(words: set[str]) -> list[str]:
    """The files of the modules among `words`, and of all that these import, also within functions.

    What installed packages import is omitted.
    """
    installed = tuple(
        os.path.join(os.path.realpath(directory), "")
        for directory in (sysconfig.get_path("stdlib"), site.getusersitepackages(), *site.getsitepackages())
    )
    pending = set(words)
    seen = {"__main__"}
    files = set()
    while pending:
        seen.add(name := pending.pop())
        if not (spec := find(name)):
            continue
        found = {name.rpartition(".")[0]}
        # A function has `from package import module` as two words.
        modules = pkgutil.iter_modules(spec.submodule_search_locations or [])
        found.update(f"{name}.{module.name}" for module in modules if module.name in words)
        if spec.origin and os.path.isfile(spec.origin):
            files.add(spec.origin)
            if not os.path.realpath(spec.origin).startswith(installed):
                found |= imports(name, spec.origin, is_package=spec.submodule_search_locations is not None)
        pending |= found - seen
    return sorted(files)


def find(name: str) -> ModuleSpec | None:
    """Where Python has found a module, or would find it."""
    if spec := getattr(sys.modules.get(name), "__spec__", None):
        return spec
    parent, _, last = name.rpartition(".")
    if not last.isidentifier() or name.count(".") > 20:
        return None
    if not parent:
        return None if name in sys.modules else importlib.util.find_spec(name)
    directories = getattr(find(parent), "submodule_search_locations", None)
    # With the whole name, a package without `__init__.py` would need its parent to be imported.
    return PathFinder.find_spec(last, list(directories)) if directories else None


def imports(name: str, path: str, is_package: bool) -> set[str]:
    """The names that a module imports, and all their prefixes. Not all are modules."""
    # These include modules from `importlib.import_module`.
    values = list(vars(sys.modules[name]).values()) if name in sys.modules else []
    found = {value.__name__ for value in values if type(value) is ModuleType}
    try:
        statements = list(Source(path).imports()) if path.endswith(".py") else []
    except (SyntaxError, ValueError, RecursionError):
        # A node reports that, if it uses the file.
        statements = []
    package = name.split(".")[: None if is_package else -1]
    for module, dots, _ in statements:
        parts = (package[: len(package) + 1 - dots] if dots else []) + module.split(".")
        found.update(".".join(parts[: end + 1]) for end in range(len(parts)))
    return found
