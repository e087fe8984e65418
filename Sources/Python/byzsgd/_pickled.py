"""Writes functions of this process, such as those of a notebook, to Python files that a topology can name.

These files import this module by name, and stay for `resume`. So the module must keep its name.
"""

from __future__ import annotations

import base64
import contextlib
import hashlib
import os
import pickle
import pickletools
import secrets
import shutil
import sys
from collections.abc import Callable
from typing import Any

from ._errors import ProgramError
from ._imports import imported_files

# Each node loads its own copy.
MAX_SIZE = 8 << 20

FILE = """\
# A function that was passed to byzsgd.launch, simulate or sweep, as a pickle.
from byzsgd._pickled import load

{name} = load(__name__, {version!r}, {path!r}, '''
{text}''')

if __name__ == "__main__":
    {name}()
"""


def version() -> str:
    """The versions on which pickled functions depend."""
    import cloudpickle

    return "Python {}.{} with cloudpickle {}".format(*sys.version_info[:2], cloudpickle.__version__)


def write(function: Callable[..., Any]) -> tuple[str, str]:
    """Writes a function to a file. Returns the file's path, and the function's name in it.

    The file stays, so that the run can be resumed. An equal function gets the same file, so that a sweep can reuse its
    runs.
    """
    name = getattr(function, "__name__", "")
    name = name if name.isidentifier() else "function"
    try:
        import cloudpickle
    except ModuleNotFoundError:
        raise ModuleNotFoundError(
            f"{name}: to pass a function to other processes, byzsgd needs cloudpickle: {sys.executable} -m pip install "
            "cloudpickle. Or write the "
            "function to a file, and pass the file's name"
        ) from None
    try:
        pickled = cloudpickle.dumps(function)
    except (TypeError, ValueError, AttributeError, RecursionError, pickle.PicklingError) as error:
        raise ValueError(
            f"{name} cannot be passed to other processes: {error}. Make such objects in the function"
        ) from None
    if len(pickled) > MAX_SIZE:
        raise ValueError(
            f"{name} refers to {len(pickled) / 1e6:.0f} MB of data, which every node would get; the maximum is "
            f"{MAX_SIZE / 1e6:.0f} MB. Read the data in "
            "the function"
        )
    # The pickle only names functions of modules, whose files can change.
    digest = hashlib.sha256(pickled)
    for file in imported_files({value for _, value, _ in pickletools.genops(pickled) if isinstance(value, str)}):
        with open(file, "rb") as source:
            digest.update(hashlib.sha256(source.read()).digest())
    # The name differs from those of importable modules.
    path = os.path.abspath(os.path.join("runs", ".code", digest.hexdigest()[:16], f"{name}.pickled.py"))
    prepare_directory(path)
    # Other processes may write or read the same file.
    new = f"{path}.{secrets.token_hex(8)}"
    with open(new, "x", encoding="utf-8") as output:
        output.write(
            FILE.format(
                version=version(),
                name=name,
                path=[os.path.abspath(entry) for entry in sys.path],
                text=base64.encodebytes(pickled).decode(),
            )
        )
    os.replace(new, path)
    return path, name


def prepare_directory(path: str) -> None:
    """Makes the directory of `path`, with nothing else in it. `runs` may come from another person."""
    directory = os.path.dirname(path)
    for each in os.path.dirname(directory), directory:
        if os.path.islink(each):
            raise OSError(f"{each} is a link, but must be a directory: remove it")
        os.makedirs(each, exist_ok=True)
    # A pickled function holds the data that it refers to.
    os.chmod(directory, 0o700)
    # Python would import modules and read compiled code from here.
    for other in os.scandir(directory):
        if other.is_dir(follow_symlinks=False):
            shutil.rmtree(other.path)
        elif not other.name.startswith(os.path.basename(path)):
            os.unlink(other.path)


def load(module: str, written_by: str, path: list[str], text: str) -> Callable[..., Any]:
    """The function in a file from `write`. `path` has the directories from which the function may import modules."""
    if written_by != version():
        raise ProgramError(
            f"its pickle is from {written_by}, and {sys.executable} is {version()}: set BYZSGD_PYTHON to the Python "
            "that wrote it"
        )
    sys.path += [entry for entry in path if entry not in sys.path]
    function = pickle.loads(base64.b64decode(text))
    # As if the file defined it. Built-in functions have no such attribute.
    with contextlib.suppress(AttributeError, TypeError):
        function.__module__ = module
    return function
