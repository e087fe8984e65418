"""A script that prints where this Python and its packages are, as JSON. A sandbox mounts these paths.

They are not `sys.path`: an editable install or a .pth file adds a user's own directory to that, with the data in it.
"""

from __future__ import annotations

import os
import sys

if __name__ == "__main__":
    # This directory has modules that are called like installed ones.
    sys.path[:] = [
        entry for entry in sys.path if os.path.realpath(entry) != os.path.dirname(os.path.realpath(__file__))
    ]

import compileall
import glob
import json
import site

MAJOR, MINOR = sys.version_info[:2]
INTERPRETERS = "bin/python", f"bin/python{MAJOR}", f"bin/python{MAJOR}.{MINOR}"
# Names of shared libraries.
LIBRARIES = "*.so", "*.so.[0-9]*"
# A prefix may also have the user's own files, even in bin and lib: it can be ~/.local, or a project after `venv .`.
PARTS = (
    "pyvenv.cfg",
    f"include/python{MAJOR}.{MINOR}*",
    f"lib/python{MAJOR}{MINOR}.zip",
    *(f"{lib}/{name}" for lib in ("lib", "lib64") for name in (f"python{MAJOR}.{MINOR}*", *LIBRARIES)),
)
# The packages of conda put their files all over these.
CONDA_PARTS = "bin", "include", "lib", "lib64", "ssl/cacert.pem", "ssl/cert.pem"
# The sandbox has all of these anyway, with their thousands of libraries.
SYSTEM = "/lib/", "/lib64/", "/usr/lib/", "/usr/lib64/"


def find(directory: str, patterns: tuple[str, ...]) -> list[str]:
    return [path for pattern in patterns for path in glob.glob(os.path.join(glob.escape(directory), pattern))]


def installation() -> dict[str, object]:
    package = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
    # In the sandbox, Python cannot save what it has compiled.
    if os.access(package, os.W_OK):
        compileall.compile_dir(package, quiet=2)
    # Only a virtual environment needs the link by which its Python was started.
    links = [sys.executable if sys.prefix != sys.base_prefix else os.path.realpath(sys.executable)]
    while os.path.islink(links[-1]):
        links.append(os.path.join(os.path.dirname(links[-1]), os.readlink(links[-1])))
    links += find(sys.prefix, INTERPRETERS)
    paths = [package, *links, *map(os.path.realpath, links), os.path.dirname(os.__file__), *site.getsitepackages()]
    if site.ENABLE_USER_SITE:
        paths.append(site.getusersitepackages())
    # The interpreter looks for its libraries from its real path.
    for prefix in sys.prefix, sys.base_prefix, os.path.realpath(sys.base_prefix):
        paths += find(prefix, CONDA_PARTS if os.path.isdir(os.path.join(prefix, "conda-meta")) else PARTS)
    for directory in os.environ.get("LD_LIBRARY_PATH", "").split(":"):
        if os.path.normpath(directory) not in paths:
            paths += find(directory, LIBRARIES)
    paths = [os.path.normpath(path) for path in paths if os.path.isabs(path) and not path.startswith(SYSTEM)]
    return {"executable": links[0], "links": list(map(os.path.normpath, links)), "paths": paths}


if __name__ == "__main__":
    print("\n" + json.dumps(installation()))
