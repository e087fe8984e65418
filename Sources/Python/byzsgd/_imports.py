"""Finds the files that a notebook's function imports, without executing them."""

from __future__ import annotations

import ast
import glob
import importlib.util
import itertools
import os
import pkgutil
import site
import sys
import sysconfig
from collections.abc import Iterator
from types import ModuleType


def imported_files(words: set[str]) -> list[str]:
    """The files of the modules among `words`, and of all that these import, also within functions.

    What installed packages import is omitted.
    """
    installed = tuple(
        os.path.join(os.path.realpath(directory), "")
        for directory in (sysconfig.get_path("stdlib"), site.getusersitepackages(), *site.getsitepackages())
    )

    def is_own(path: str) -> bool:
        return not os.path.realpath(path).startswith(installed)

    files: set[str] = set()
    names = {word for word in words if word.count(".") <= 20 and all(map(str.isidentifier, word.split(".")))}
    seen: set[str] = set()
    while new := names - seen:
        seen |= new
        for name in new:
            pending = files_of(name)
            while pending:
                path = pending.pop()
                if path not in files and path.endswith(".py") and is_own(path):
                    pending += imports_in(path)
                files.add(path)
            # A function has `from package import module` as two words.
            top, *rest = name.split(".")
            members = pkgutil.iter_modules([os.path.join(base, *rest) for base in locate(top)])
            names.update(f"{name}.{member.name}" for member in members if member.name in words)
        names |= held_modules(set(filter(is_own, files)))
    return sorted(files)


def imports_in(path: str) -> Iterator[str]:
    """The files that the import statements of a Python file name."""
    try:
        with open(path, "rb") as file:
            tree = ast.parse(file.read(), path)
    except (OSError, SyntaxError, ValueError, RecursionError):
        # A node reports that, if it uses the file.
        return
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            for alias in node.names:
                yield from files_of(alias.name)
        elif isinstance(node, ast.ImportFrom):
            package = os.path.normpath(os.path.join(path, *[".."] * node.level)) if node.level else None
            for alias in node.names:
                yield from files_of(f"{node.module}.{alias.name}" if node.module else alias.name, package)


def files_of(module: str, package: str | None = None) -> list[str]:
    """The files of a module and of its packages. A relative import has the directory of a `package`."""
    top, *rest = module.split(".")
    paths = []
    for base in [os.path.join(package, top)] if package else locate(top):
        for stem in itertools.accumulate([base, *rest], os.path.join):
            for name in stem, f"{stem}/__init__":
                paths += [f"{name}.py", f"{name}.pyc", *glob.glob(glob.escape(name) + ".*so")]
    return list(filter(os.path.isfile, paths))


def locate(name: str) -> list[str]:
    """Where Python has found a top-level module, or would find it: its directories, or its file without a suffix."""
    spec = getattr(sys.modules[name], "__spec__", None) if name in sys.modules else importlib.util.find_spec(name)
    if spec is None or name == "__main__":
        return []
    if spec.submodule_search_locations is not None:
        return list(spec.submodule_search_locations)
    return [os.path.join(os.path.dirname(spec.origin), name)] if spec.has_location and spec.origin else []


def held_modules(files: set[str]) -> set[str]:
    """The modules in the variables of the loaded `files`. These include modules from `importlib.import_module`."""
    loaded = [vars(module) for module in list(sys.modules.values()) if type(module) is ModuleType]
    values = [value for variables in loaded if variables.get("__file__") in files for value in list(variables.values())]
    return {value.__name__ for value in values if type(value) is ModuleType}
