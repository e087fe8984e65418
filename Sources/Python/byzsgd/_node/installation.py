"""A script that prints where this Python and its packages are, as JSON. A sandbox mounts these paths."""

from __future__ import annotations

import os
import sys

if __name__ == "__main__":
    # This directory has modules that are called like installed ones.
    sys.path[:] = [
        entry for entry in sys.path if os.path.realpath(entry) != os.path.dirname(os.path.realpath(__file__))
    ]

import compileall
import json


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


if __name__ == "__main__":
    print("\n" + json.dumps(installation()))
