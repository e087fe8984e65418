"""Tells `Imports` where this process finds its modules."""

from __future__ import annotations

import importlib.util
import os
import pkgutil
import site
import sys
import sysconfig
from types import ModuleType

from ._node.needs import Imports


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

    imports = Imports(locate, follows=is_own)
    names = {word for word in words if word.count(".") <= 20 and all(map(str.isidentifier, word.split(".")))}
    seen: set[str] = set()
    while new := names - seen:
        seen |= new
        for name in new:
            imports.add(imports.files_of(name))
            # A function has `from package import module` as two words.
            top, *rest = name.split(".")
            members = pkgutil.iter_modules([os.path.join(base, *rest) for base in locate(top)])
            names.update(f"{name}.{member.name}" for member in members if member.name in words)
        names |= held_modules(set(filter(is_own, imports.files)))
    return sorted(imports.files)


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
