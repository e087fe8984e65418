"""Builds the program and the library of rules, and adds them to the wheel. Hatchling calls it; see pyproject.toml."""

from __future__ import annotations

import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

BINARIES = "byzsgd", "libbyzsgd-rules.so"
# Nodes run the copy of the Python package in this directory, also on hosts where the package is not installed.
RESOURCES = "byzsgd_ByzPythonBridge.resources"


class SwiftBuildHook(BuildHookInterface):
    """Puts the program into `byzsgd/_program`, with the library and the resources that belong beside it."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        if version == "editable":
            sys.exit(
                "ByzSGD cannot be installed with -e: nodes run a copy of the Python package that the build makes, so "
                "they would miss your changes. Run `pip install .` after each change."
            )
        built = self._build(pathlib.Path(self.root))
        self._stripped = tempfile.TemporaryDirectory()
        files = {name: pathlib.Path(self._stripped.name, name) for name in BINARIES}
        for name, path in files.items():
            # Symbols stay, for the backtraces of crashes.
            subprocess.run(["strip", "--strip-debug", "-o", path, built / name], check=True)
        # File by file, because hatchling applies no exclusions to what a hook adds.
        for path in (built / RESOURCES).rglob("*"):
            name = path.relative_to(built)
            if path.is_file() and not self.build_config.path_is_excluded(str(name)):
                files[str(name)] = path
        build_data["force_include"].update({str(path): f"byzsgd/_program/{name}" for name, path in files.items()})
        # The wheel needs this host's libraries. scripts/package adds them, and sets a manylinux tag.
        build_data.update(pure_python=False, tag=f"py3-none-linux_{os.uname().machine}")

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        self._stripped.cleanup()

    @staticmethod
    def _build(root: pathlib.Path) -> pathlib.Path:
        """Returns the directory of the program: that of $BYZSGD_BUILD, or else that of a new build."""
        if directory := os.environ.get("BYZSGD_BUILD"):
            built = pathlib.Path(directory).resolve()
            for name in *BINARIES, RESOURCES:
                if not (built / name).exists():
                    sys.exit(f"BYZSGD_BUILD must name the directory of a release build, but {built} has no {name}.")
            return built
        if not shutil.which("swift"):
            sys.exit(
                "Swift is missing, and pip needs it to build ByzSGD: install Swift 6.3 or later from "
                "https://www.swift.org/install/linux/ and put it on your PATH."
            )
        for product in "byzsgd", "byzsgd-rules":
            command = ["scripts/build", f"--product={product}"]
            if subprocess.run(command, cwd=root).returncode != 0:
                sys.exit(f"ByzSGD cannot be built: `{' '.join(command)}` failed; its output is above.")
        return (root / ".build/release").resolve()
