"""Finds what a user's Python files need, without executing them: for hosts, pods, sweeps and pickled functions.

Runs as a script, with the standard library alone, and prints its answer as JSON.

python needs.py files REQUEST     the files and modules that some Python files need; PythonNeeds.swift has the fields
python needs.py modules FILE      a Python file, and those that it imports from its directory
python needs.py possible FILE     the same, with those that it may import by computed names or paths
python needs.py missing MODULE... those modules that this Python lacks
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
import glob
import importlib.util
import itertools
import json
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

MAX_FILES = 20000
JOINING = {"join", "joinpath", "Path", "PurePath"}
UNCHANGING = {"str", "fspath", "abspath", "realpath", "normpath", "resolve", "absolute", "as_posix"}
# A word such as "train" names a directory only if a function or variable with such a name gets it.
TAKES_PATH = re.compile(r"load|open|read|from_|folder|dataset|path|dir|root|glob|walk", re.IGNORECASE)


def name_of(node: ast.AST) -> str:
    return getattr(node, "id", "") or getattr(node, "attr", "")


def is_writing(node: ast.Call | ast.Attribute) -> bool:
    """Whether a call or a method writes the file that it gets."""
    if isinstance(node, ast.Attribute):
        return node.attr.startswith("write")
    modes = (
        [*node.args[1:2], *(word.value for word in node.keywords if word.arg == "mode")]
        if name_of(node.func) == "open"
        else []
    )
    return name_of(node.func).startswith(("save", "to_")) or any(
        str(getattr(mode, "value", "r"))[:1] in "wax" for mode in modes
    )


class Source:
    """The imports and paths in a Python file."""

    def __init__(self, path: str) -> None:
        with open(path, "rb") as file:
            self.tree = ast.parse(file.read(), path)
        self.parents = {child: node for node in ast.walk(self.tree) for child in ast.iter_child_nodes(node)}
        self.values = {
            target.id: node.value
            for node in ast.walk(self.tree)
            if isinstance(node, ast.Assign)
            for target in node.targets
            if isinstance(target, ast.Name)
        }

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

    def words(self) -> Iterator[str]:
        """The words in all strings."""
        for node in self.parents:
            if isinstance(node, ast.Constant) and isinstance(node.value, str):
                yield from re.findall(r"[\w-]+", node.value)

    def paths(self) -> Iterator[tuple[str, bool]]:
        """(pattern, whether it may be a directory) for each expression that may be a path to read.

        `*` stands for unknown text.
        """
        for node, parent in self.parents.items():
            # Not the parts of a longer path, keys and documentation.
            if (
                self.parts(node) is None
                or self.parts(parent) is not None
                or isinstance(parent, (ast.Expr, ast.Compare))
            ):
                continue
            if isinstance(parent, (ast.Call, ast.Attribute)) and is_writing(parent):
                continue
            if isinstance(parent, ast.Call):
                user = "path" if node is parent.func else ast.unparse(parent.func)
            else:
                user = (
                    name_of(parent.targets[0]) if isinstance(parent, ast.Assign) else getattr(parent, "arg", None) or ""
                )
            pattern = self.pattern(node)
            yield pattern, "/" in pattern or bool(TAKES_PATH.search(user))

    def parts(self, node: ast.AST) -> Sequence[ast.AST | str] | None:
        """The texts and expressions of which a path consists; None if `node` does not make one."""
        if isinstance(node, ast.Constant) and isinstance(node.value, str):
            return [glob.escape(node.value.replace("\0", ""))]
        if isinstance(node, ast.JoinedStr):
            return node.values
        if isinstance(node, ast.FormattedValue):
            return [node.value]
        if isinstance(node, ast.BinOp) and isinstance(node.op, (ast.Div, ast.Add)):
            return [node.left, "/" if isinstance(node.op, ast.Div) else "", node.right]
        if isinstance(node, ast.Call) and name_of(node.func) in JOINING:
            base = (
                [node.func.value] if name_of(node.func) == "joinpath" and isinstance(node.func, ast.Attribute) else []
            )
            return [part for argument in base + node.args for part in ("/", argument)][1:]
        if isinstance(node, ast.Call) and name_of(node.func) in UNCHANGING:
            return node.args[:1] or [getattr(node.func, "value", "*")]
        return None

    def pattern(self, node: ast.AST | str, depth: int = 0) -> str:
        if isinstance(node, str):
            return node
        parts = [self.values[node.id]] if isinstance(node, ast.Name) and node.id in self.values else self.parts(node)
        # A variable may be defined by itself.
        if parts is None or depth > 8:
            return "." if self.is_known_directory(node) else "*"
        return "".join(self.pattern(part, depth + 1) for part in parts)

    def is_known_directory(self, node: ast.AST, depth: int = 0) -> bool:
        """Whether an expression follows from the path of the file or from the working directory."""
        return depth <= 8 and any(
            name_of(part) in ("__file__", "getcwd", "cwd")
            or isinstance(part, ast.Name)
            and part.id in self.values
            and self.is_known_directory(self.values[part.id], depth + 1)
            for part in ast.walk(node)
        )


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
        self.sources: list[Source] = []

    def add(self, paths: Iterable[str]) -> None:
        pending = list(paths)
        while pending:
            path = pending.pop()
            if path not in self.files:
                self.files.add(path)
                pending += self.read(path)

    def read(self, path: str) -> Iterator[str]:
        """Parses a file, notes its other modules, and yields the files that it imports."""
        if not (path.endswith(".py") and os.path.isfile(path) and self.follows(path)):
            return
        try:
            source = Source(path)
        except (OSError, SyntaxError, ValueError, RecursionError):
            # A node reports that, if it uses the file.
            return
        self.sources.append(source)
        for name, dots, need in source.imports():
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
                paths += [f"{stem}.py", f"{stem}/__init__.py", *glob.glob(glob.escape(stem) + ".*so")]
        return [path for path in paths if os.path.isfile(path) and self.admits(path)]


class Needs:
    """The files in a program's directory that it needs on another host, and the installed modules."""

    def __init__(self, program: str, excluded: list[str]) -> None:
        self.directory = os.path.dirname(program)
        self.excluded = [path for path in excluded if path.startswith(self.directory + "/")]
        self.imports = Imports(lambda name: [os.path.join(self.directory, name)], admits=self.may_leave)
        self.imports.add([program])
        # The files that the program may read from a node's data directory.
        self.data: set[str] = set()

    @property
    def files(self) -> dict[str, bool]:
        """Whether each file is only data."""
        return dict.fromkeys(self.data, True) | dict.fromkeys(self.imports.files, False)

    def may_leave(self, named: str) -> bool:
        """Whether a file or directory may be sent.

        Hidden files, keys, runs and installed packages never are, nor links to them or out of the directory.
        """
        for top, path in (self.directory, named), (os.path.realpath(self.directory), os.path.realpath(named)):
            if not path.startswith(top.rstrip("/") + "/") or path.endswith((".secret", ".signed")):
                return False
            while path != top:
                is_run = os.path.isdir(f"{path}/nodes") and os.path.exists(f"{path}/topology.yaml")
                is_environment = os.path.exists(f"{path}/pyvenv.cfg") or os.path.isdir(f"{path}/conda-meta")
                if (
                    os.path.basename(path).startswith((".", "__pycache__", "program-state"))
                    or path in self.excluded
                    or is_run
                    or is_environment
                ):
                    return False
                path = os.path.dirname(path)
        return True

    def take(self, path: str, is_data: bool = False) -> bool:
        """Adds a file, or all in a directory, if they may be sent. Returns whether there was any."""
        path = os.path.normpath(path)
        if path != self.directory and not self.may_leave(path):
            return False
        if os.path.isdir(path):
            # Links to directories may form cycles.
            return any(
                [
                    self.take(entry.path, is_data)
                    for entry in os.scandir(path)
                    if not (entry.is_symlink() and entry.is_dir())
                ]
            )
        if os.path.isfile(path):
            self.add(path, is_data)
        return os.path.isfile(path)

    def add(self, path: str, is_data: bool) -> None:
        if not is_data:
            self.imports.add([path])
        elif path not in self.data:
            self.data.add(path)
            self.imports.add(self.imports.read(path))
        if len(self.data) + len(self.imports.files) > MAX_FILES:
            raise OSError(
                f"the program names more than {MAX_FILES} files, such as {path}: list those to send in launch.files, "
                "and name data in data.path"
            )

    def take_named(self, with_data: bool) -> None:
        """Adds the files that the Python files name.

        A path in an unknown directory counts as data, since that may be a node's.
        """
        done: set[tuple[str, bool]] = set()
        read = 0
        while unread := self.imports.sources[read:]:
            read += len(unread)
            new = {path for source in unread for path in source.paths()} - done
            done |= new
            for pattern, may_be_directory in new:
                rest = re.sub(r"^([*.]/+)+", "", pattern)
                is_data = pattern.startswith("*/")
                # Such as `*.json` or `*s`.
                is_vague = "*" in rest and not re.search(r"\w/|\w.*\.\w+$", rest)
                if is_vague or is_data and not with_data or not re.search(r"\w", rest) or len(rest) > 1000:
                    continue
                is_part = any(other.startswith(pattern.rstrip("/") + "/") and other != pattern for other, _ in done)
                for base in {self.directory, os.getcwd()}:
                    for path in glob.glob(os.path.join(glob.escape(base), rest)):
                        if (
                            os.path.isfile(path)
                            or may_be_directory
                            and not is_part
                            and os.path.normpath(path) != self.directory
                        ):
                            self.take(path, is_data)


def opened_files(listing: str | None) -> list[str]:
    """The files in a list from `record_opened`, with sources in place of compiled modules."""
    if not listing or not os.path.exists(listing):
        return []
    with open(listing, "rb") as file:
        paths = {os.fsdecode(path) for path in file.read().split(b"\0") if path}
    return [re.sub(r"__pycache__/([^/.]+)\.[^/]*\.pyc$", r"\1.py", path) for path in paths]


def record_opened(listing: str) -> None:
    """Lists each file that this process reads from now on in the file `listing`."""
    descriptor = os.open(listing, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_CLOEXEC, 0o600)
    is_recording = True

    def note(event: str, arguments: tuple[Any, ...]) -> None:
        nonlocal is_recording
        # A survey reads the sites' data, which other hosts must not get for that reason.
        is_recording &= event != "byzsgd.survey"
        if (
            is_recording
            and event == "open"
            and isinstance(arguments[0], (str, bytes))
            and not arguments[2] & os.O_WRONLY
        ):
            os.write(descriptor, os.fsencode(os.path.abspath(arguments[0])) + b"\0")

    sys.addaudithook(note)


def files(
    sources: list[str],
    excluded: list[str],
    withData: bool,
    patterns: list[str] | None = None,
    opened: str | None = None,
) -> dict[str, object]:
    found: dict[str, bool] = {}
    modules = {"numpy"}
    later: set[str] = set()
    matched = set()
    for source in sources:
        needs = Needs(source, excluded)
        for path in opened_files(opened):
            if os.path.isfile(path) and (patterns is None or path.endswith(".py")):
                needs.take(path)
        if patterns is None:
            needs.take_named(withData)
        needs.excluded = []
        for pattern in patterns or []:
            if any([needs.take(path) for path in glob.glob(os.path.join(glob.escape(needs.directory), pattern))]):
                matched.add(pattern)
        found.update({path: is_data and found.get(path, True) for path, is_data in needs.files.items()})
        modules |= needs.imports.others["at once"]
        later |= needs.imports.others["later"]
    # A program may add directories to `sys.path`.
    own = {part.partition(".")[0] for path in found if path.endswith(".py") for part in path.split("/")[-2:]}
    not_installed = {"byzsgd", "__future__", "__main__", *missing((modules | later) & own)}
    return {
        "files": [{"path": path, "bytes": os.path.getsize(path), "isData": found[path]} for path in sorted(found)],
        "modules": sorted(modules - not_installed),
        "laterModules": sorted(later - modules - not_installed),
        "unmatched": [pattern for pattern in patterns or [] if pattern not in matched],
        "python": sys.executable,
    }


def modules_of(program: str, with_possible: bool) -> list[str]:
    """A Python file, and those that it imports from its directory.

    Possible modules are all beside the program, and all in the directories below it that a string names, as in
    `sys.path.append("lib")` or `import_module(f"nets.{name}")`.
    """
    directories = {os.path.dirname(program)}
    while True:
        imports = Imports(lambda name: [os.path.join(directory, name) for directory in directories])
        imports.add([program])
        if not with_possible:
            return sorted(imports.files)
        imports.add(path for directory in directories for path in glob.glob(f"{glob.escape(directory)}/*.py"))
        words = {word for source in imports.sources for word in source.words()}
        named = (os.path.join(directory, word) for directory in directories for word in words)
        # Links may form cycles.
        found = {os.path.realpath(path) for path in named if os.path.isdir(path)}
        if found <= directories:
            return sorted(imports.files)
        directories |= found


def missing(modules: Iterable[str]) -> list[str]:
    return [module for module in modules if not importlib.util.find_spec(module)]


def answer(question: str, *arguments: str) -> object:
    if sys.version_info < (3, 9):  # noqa: UP036 (a host can have any Python)
        return {"error": "it is older than Python 3.9"}
    try:
        if question == "files":
            return files(**json.loads(arguments[0]))
        if question == "missing":
            return missing(arguments)
        return modules_of(arguments[0], with_possible=question == "possible")
    except OSError as error:
        return {"error": str(error)}


if __name__ == "__main__":
    print("\n" + json.dumps(answer(*sys.argv[1:])))
