"""Finds what a user's Python files need, without executing them: for hosts, pods, sweeps and pickled functions.

Runs as a script, with the standard library alone, and prints its answer as JSON.

python needs.py files REQUEST     the files and modules that some Python files need; PythonNeeds.swift has the fields
python needs.py unsent REQUEST    the other files in their directories that a host's errors name
python needs.py modules FILE      a Python file, and those that it imports from its directory
python needs.py possible FILE     the same, with all other modules in that directory and below
python needs.py missing MODULE... those modules that this Python lacks
python needs.py installation      where this Python and its packages are, for a sandbox

A file may be written as DIRECTORY/./PATH, if its program's directory is not the one in which it lies.
"""

from __future__ import annotations

import os
import sys

if __name__ == "__main__":
    # This directory has modules that are called like installed ones.
    sys.path[:] = [
        entry for entry in sys.path if os.path.realpath(entry) != os.path.dirname(os.path.realpath(__file__))
    ]

import ast
import compileall
import glob
import importlib.util
import itertools
import json
import re
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any

MAX_FILES = 20000
# The file of a Flower app that replaces the result of its client's `get_parameters`.
INITIAL_PARAMETERS = "initial_parameters.npz"
# PythonNeeds.swift waits for a minute.
MAX_SEARCH_SECONDS = 45
# What venv and conda make. A user's modules may lie beside these.
DIRECTORIES_OF_ENVIRONMENT = ("bin", "envs", "include", "lib", "lib64", "pkgs", "share")


def read_toml(text: str) -> dict[str, Any]:
    """Raises a ValueError if the text is invalid."""
    if sys.version_info >= (3, 11):
        import tomllib
    else:
        # Flower depends on it.
        import tomli as tomllib
    return tomllib.loads(text)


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


class Source:
    """The import statements of a Python file."""

    def __init__(self, path: str) -> None:
        with open(path, "rb") as file:
            tree = ast.parse(file.read(), path)
        self.parents = {child: node for node in ast.walk(tree) for child in ast.iter_child_nodes(node)}

    def imports(self) -> Iterator[tuple[str, int, str]]:
        """(module, number of leading dots, "at once", "later" or "optional") for each module that may be imported."""
        for node in self.parents:
            if isinstance(node, ast.Import):
                names = [(alias.name, 0) for alias in node.names]
            elif isinstance(node, ast.ImportFrom):
                names = [(".".join(filter(None, [node.module, alias.name])), node.level) for alias in node.names]
            else:
                continue
            if any(
                isinstance(outer, ast.Try) or isinstance(outer, ast.If) and "__main__" not in ast.dump(outer.test)
                for outer in self.around(node)
            ):
                need = "optional"
            else:
                need = "later" if any(isinstance(outer, ast.FunctionDef) for outer in self.around(node)) else "at once"
            yield from ((*name, need) for name in names)

    def around(self, node: ast.AST) -> Iterator[ast.AST]:
        while node in self.parents:
            node = self.parents[node]
            yield node


def imports_of_app(path: str) -> Iterator[tuple[str, int, str]]:
    """As `Source.imports`, for the `pyproject.toml` of a Flower app."""
    with open(path, encoding="utf-8") as file:
        modules = component_modules(file.read()).values()
    return ((name, 0, "at once") for name in ("flwr", *modules))


class Imports:
    """Files, with all that the Python files among them import.

    Args:
        locate: for the name of a top-level module, the paths at which it may be, without a suffix.
        admits: whether an imported file may be added.
        follows: whether to look for the imports of a file.
    """

    def __init__(
        self,
        locate: Callable[[str], Iterable[str]],
        admits: Callable[[str], bool] = lambda path: True,
        follows: Callable[[str], bool] = lambda path: True,
    ) -> None:
        self.locate = locate
        self.admits = admits
        self.follows = follows
        self.files: set[str] = set()
        # The top-level modules without such a file, by when they are needed.
        self.others: dict[str, set[str]] = {"at once": set(), "later": set(), "optional": set()}

    def add(self, paths: Iterable[str]) -> None:
        pending = list(paths)
        while pending:
            path = pending.pop()
            if path not in self.files:
                self.files.add(path)
                pending += self.read(path)

    def read(self, path: str) -> Iterator[str]:
        """Parses a file, notes its other modules, and yields the files that it imports."""
        if not (path.endswith((".py", "/pyproject.toml")) and os.path.isfile(path) and self.follows(path)):
            return
        try:
            imports = Source(path).imports() if path.endswith(".py") else imports_of_app(path)
        except (ImportError, OSError, SyntaxError, ValueError, RecursionError):
            # A node reports that, if it uses the file.
            return
        for name, dots, need in imports:
            package = os.path.normpath(os.path.join(path, *[".."] * dots)) if dots else None
            found = self.files_of(name, package)
            if not found and not dots:
                self.others[need].add(name.partition(".")[0])
            yield from found

    def files_of(self, module: str, package: str | None = None) -> list[str]:
        """The files of a module and of its packages. A relative import has the directory of a `package`."""
        top, *rest = module.split(".")
        paths = []
        for base in [os.path.join(package, top)] if package else self.locate(top):
            for stem in itertools.accumulate([base, *rest], os.path.join):
                for name in stem, f"{stem}/__init__":
                    paths += [f"{name}.py", f"{name}.pyc", *glob.glob(glob.escape(name) + ".*so")]
        return [path for path in paths if os.path.isfile(path) and self.admits(path)]


def directory_of(program: str) -> str:
    return program.rpartition("/./")[0] or os.path.dirname(program)


def imports_of(program: str, admits: Callable[[str], bool] = lambda path: True) -> Imports:
    """A program's file with its packages, and what they import from its own directory and from the program's."""
    top = directory_of(program)
    path = program.replace("/./", "/")
    imports = Imports(lambda name: {os.path.join(each, name) for each in (top, os.path.dirname(path))}, admits)
    package = os.path.dirname(os.path.relpath(path, top or ".")).replace("/", ".")
    imports.add([path, *(imports.files_of(package) if package else [])])
    return imports


def is_environment(directory: str) -> bool:
    return os.path.exists(f"{directory}/pyvenv.cfg") or os.path.isdir(f"{directory}/conda-meta")


def may_leave(named: str, directory: str) -> bool:
    """Whether a file or directory may be sent with a program in `directory`.

    Hidden files, keys, runs and installed packages never are, nor links to them or out of the directory.
    """
    for top, path in (directory, named), (os.path.realpath(directory), os.path.realpath(named)):
        if not path.startswith(top.rstrip("/") + "/") or path.endswith((".secret", ".signed")):
            return False
        while path != top:
            is_run = os.path.isdir(f"{path}/nodes") and os.path.exists(f"{path}/topology.yaml")
            is_hidden = os.path.basename(path).startswith((".", "__pycache__", "program-state"))
            if is_hidden or is_run or is_environment(path):
                return False
            path = os.path.dirname(path)
    return True


class Needs:
    """What goes to other hosts with a program: the files that match `patterns` in its directory, and all imports."""

    def __init__(self, program: str, patterns: list[str]) -> None:
        self.directory = directory_of(program)
        self.imports = imports_of(program, admits=self.may_leave)
        if "flwr" in self.imports.others["at once"]:
            self.take(os.path.join(self.directory, INITIAL_PARAMETERS))
        self.matched = {
            pattern
            for pattern in patterns
            for path in glob.glob(os.path.join(glob.escape(self.directory), pattern))
            if self.take(os.path.normpath(path))
        }

    def may_leave(self, path: str) -> bool:
        return may_leave(path, self.directory)

    def take(self, path: str) -> bool:
        """Adds a file, or all in a directory, if they may be sent. Returns whether there was any."""
        if path != self.directory and not self.may_leave(path):
            return False
        if os.path.isdir(path):
            # Links to directories may form cycles.
            entries = [entry.path for entry in os.scandir(path) if not (entry.is_symlink() and entry.is_dir())]
            return any([self.take(entry) for entry in entries])
        if not os.path.isfile(path):
            return False
        self.imports.add([path, *self.packages_of(path)])
        if len(self.imports.files) > MAX_FILES:
            raise OSError(
                f"launch.files names more than {MAX_FILES} files, such as {path}: put data on the hosts, and name "
                "their directory in data.path"
            )
        return True

    def packages_of(self, path: str) -> Iterator[str]:
        """The `__init__.py` of each package around a module. Without them, a host would import it without an error."""
        if not path.endswith(".py"):
            return
        while (path := os.path.dirname(path)) != self.directory:
            if os.path.isfile(f"{path}/__init__.py") and self.may_leave(f"{path}/__init__.py"):
                yield f"{path}/__init__.py"


def files(sources: list[str], patterns: list[str]) -> dict[str, object]:
    needs = [Needs(source, patterns) for source in sources]
    found = {path for each in needs for path in each.imports.files}
    modules = {"numpy"}.union(*(each.imports.others["at once"] for each in needs))
    later = {module for each in needs for module in each.imports.others["later"]}
    # A program may add directories to `sys.path`.
    own = {part.partition(".")[0] for path in found if path.endswith(".py") for part in path.split("/")[-2:]}
    not_installed = {"byzsgd", "__future__", "__main__", *missing((modules | later) & own)}
    return {
        "files": [{"path": path, "bytes": os.path.getsize(path)} for path in sorted(found)],
        "modules": sorted(modules - not_installed),
        "laterModules": sorted(later - modules - not_installed),
        "unmatched": [pattern for pattern in patterns if not any(pattern in each.matched for each in needs)],
        "python": sys.executable,
    }


def paths_in(error: str, directory: str) -> Iterator[str]:
    """The paths that an error of a program in `directory` may mean."""
    # A host has the directory beneath one of its own. The quote separates the two.
    error = error.replace(f"{directory}/", "'./")
    # Most libraries put a name in quotes, NumPy says "NAME not found", and others have it within a sentence.
    names = re.split(r"""['"]|: | not found""", error)
    names += [word.rstrip(".,:;)") for word in re.split(r"""['"\s]""", error) if re.search(r"[./]\w", word)]
    for base in directory, os.getcwd():
        yield from (os.path.join(base, name) for name in names)
    lacking = re.search(r"lacks the modules? ([\w.-]+(?:, [\w.-]+){0,10})", error)
    modules = [module.split(".") for module in lacking[1].split(", ")] if lacking else []
    # An empty part would match every directory, and so let a host find those whose names it does not know.
    stems = ["/".join(parts) for parts in modules if all(parts)]
    # The program may have added a subdirectory to `sys.path`.
    for parent, stem, suffix in itertools.product(["", "*/", "*/*/"], stems, ["", ".py", ".*so"]):
        yield from glob.glob(f"{glob.escape(directory)}/{parent}{stem}{suffix}")


def unsent(sources: list[str], patterns: list[str], data: list[str], errors: list[str]) -> list[str]:
    """What `errors` name and the hosts would get if `patterns` had it, relative to the directory of its source.

    Hosts look for the `data` directories on their own disks, so a copy of what is in them would not help.
    """
    sent = {path for source in sources for path in Needs(source, patterns).imports.files}
    names: set[str] = set()
    for directory in set(map(directory_of, sources)):
        own_data = tuple(f"{path}/" for path in data if path.startswith(f"{directory}/"))
        for path in {os.path.normpath(path) for error in errors for path in paths_in(error, directory)}:
            if not os.path.exists(path) or not may_leave(path, directory) or f"{path}/".startswith(own_data):
                continue
            if not is_sent(path, sent, directory):
                names.add(os.path.relpath(path, directory))
    return sorted(names)


def is_sent(path: str, sent: set[str], directory: str) -> bool:
    """Whether hosts have a file, or a directory with all files in it, without regard to its subdirectories."""
    if not os.path.isdir(path):
        return path in sent
    files = (entry.path for entry in os.scandir(path) if entry.is_file() and may_leave(entry.path, directory))
    return any(file.startswith(f"{path}/") for file in sent) and sent.issuperset(files)


def modules_of(program: str) -> set[str]:
    """A Python file, and those that it imports from its directory."""
    return imports_of(program).files


def modules_below(top: str) -> Iterator[str]:
    """All modules in a directory and below, also through links, but not hidden ones and installed packages."""
    seen: set[str] = set()
    deadline = time.monotonic() + MAX_SEARCH_SECONDS
    for directory, directories, names in os.walk(top, followlinks=True):
        if time.monotonic() > deadline:
            raise OSError(
                f"{top} has too many files to find all modules in it, such as those in {directory}: move the data or "
                "the program to a directory of their own"
            )
        # Links may form cycles.
        if os.path.realpath(directory) in seen:
            directories.clear()
            continue
        seen.add(os.path.realpath(directory))
        installed = DIRECTORIES_OF_ENVIRONMENT if directory != top and is_environment(directory) else ()
        directories[:] = sorted(name for name in directories if not name.startswith(".") and name not in installed)
        modules = (name for name in names if name.endswith((".py", ".so")) and not name.startswith("."))
        yield from filter(os.path.isfile, (os.path.join(directory, name) for name in modules))


def missing(modules: Iterable[str]) -> list[str]:
    return [module for module in modules if not importlib.util.find_spec(module)]


def installation() -> dict[str, object]:
    package = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
    # In the sandbox, Python cannot save what it has compiled.
    if os.access(package, os.W_OK):
        compileall.compile_dir(package, quiet=2)
    # Only a virtual environment needs the link by which its Python was started.
    links = [sys.executable if sys.prefix != sys.base_prefix else os.path.realpath(sys.executable)]
    while os.path.islink(links[-1]):
        links.append(os.path.join(os.path.dirname(links[-1]), os.readlink(links[-1])))
    # A prefix such as ~/.local also has the user's own files.
    parts = "bin", "include", "lib", "lib64", "pyvenv.cfg", "ssl"
    paths = [os.path.join(prefix, part) for prefix in (sys.prefix, sys.base_prefix) for part in parts]
    paths += [package, *links, *sys.path, *os.environ.get("LD_LIBRARY_PATH", "").split(":")]
    return {"executable": links[0], "paths": [os.path.normpath(path) for path in paths if os.path.isabs(path)]}


def answer(question: str, *arguments: str) -> object:
    if sys.version_info < (3, 9):  # noqa: UP036 (a host can have any Python)
        return {"error": "it is older than Python 3.9"}
    try:
        if question == "files":
            return files(**json.loads(arguments[0]))
        if question == "unsent":
            return unsent(**json.loads(arguments[0]))
        if question == "missing":
            return missing(arguments)
        if question == "installation":
            return installation()
        modules = modules_of(*arguments)
        if question == "possible":
            modules.update(modules_below(directory_of(arguments[0])))
        return sorted(modules)
    except OSError as error:
        return {"error": str(error)}


if __name__ == "__main__":
    print("\n" + json.dumps(answer(*sys.argv[1:])))
