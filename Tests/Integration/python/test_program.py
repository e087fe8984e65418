"""Where the package finds the program, and how the command `byzsgd` starts it."""

import os
import pathlib
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

from byzsgd._client import program as search


class Search(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.root = pathlib.Path(directory.name).resolve()
        self.set(PATH="", BYZSGD_EXECUTABLE="", BYZSGD_LIBRARY="")
        self.install_at("site-packages/byzsgd")

    def set(self, **variables):
        changed = mock.patch.dict(os.environ, variables)
        changed.start()
        self.addCleanup(changed.stop)

    def install_at(self, package):
        """Pretends that the package is in this directory."""
        changed = mock.patch.object(search, "_package", str(self.root / package))
        changed.start()
        self.addCleanup(changed.stop)

    def make(self, path, text=""):
        path = self.root / path
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)
        return str(path)

    def test_nothing(self):
        for find, variable in (search.executable, "BYZSGD_EXECUTABLE"), (search.library, "BYZSGD_LIBRARY"):
            with self.assertRaisesRegex(FileNotFoundError, rf"`pip install \.` in a clone.*{variable}"):
                find()

    def test_order(self):
        """Each directory comes before those that were filled earlier."""
        self.make("bin/lib/libbyzsgd-rules.so")
        program = self.make("bin/byzsgd")
        (self.root / "links").mkdir()
        (self.root / "links/byzsgd").symlink_to(program)
        self.set(PATH=str(self.root / "links"))
        self.assertEqual((search.executable(), search.library()), (program, f"{self.root}/bin/lib/libbyzsgd-rules.so"))

        self.install_at("build/byzsgd_ByzPythonBridge.resources/Python/byzsgd")
        built = self.make("build/byzsgd"), self.make("build/libbyzsgd-rules.so")
        self.assertEqual((search.executable(), search.library()), built)

        self.install_at("site-packages/byzsgd")
        installed = (
            self.make("site-packages/byzsgd/_program/byzsgd"),
            self.make("site-packages/byzsgd/_program/lib/libbyzsgd-rules.so"),
        )
        self.assertEqual((search.executable(), search.library()), installed)

        self.set(BYZSGD_EXECUTABLE=built[0])
        self.assertEqual((search.executable(), search.library()), built)

        self.set(BYZSGD_LIBRARY="other.so")
        self.assertEqual(search.library(), "other.so")

    def test_unrelated_directory(self):
        """/usr/lib/byzsgd is beside /usr/lib/python3, but not the program."""
        self.install_at("usr/lib/python3/dist-packages/byzsgd")
        self.make("usr/lib/byzsgd")
        self.assertRaises(FileNotFoundError, search.executable)


class Command(unittest.TestCase):
    def run_program(self, script, *arguments, **variables):
        """Runs `python -m byzsgd` with a shell script as the program."""
        with tempfile.TemporaryDirectory() as directory:
            program = pathlib.Path(directory, "byzsgd")
            program.write_text(f"#!/bin/sh\n{script}\n")
            program.chmod(0o755)
            environment = {name: value for name, value in os.environ.items() if name != "BYZSGD_PYTHON"}
            environment.update(BYZSGD_EXECUTABLE=str(program), **variables)
            return subprocess.run(
                [sys.executable, "-m", "byzsgd", *arguments], env=environment, capture_output=True, text=True
            )

    def test_replaces_python(self):
        result = self.run_program('echo "$BYZSGD_PYTHON|$BYZSGD_EXECUTABLE|$1|$2"; exit 64', "launch", "a b")
        self.assertEqual((result.stdout, result.returncode), (f"{sys.executable}||launch|a b\n", 64), result.stderr)

    def test_keeps_the_users_python(self):
        result = self.run_program('echo "$BYZSGD_PYTHON"', BYZSGD_PYTHON="/other/python")
        self.assertEqual(result.stdout, "/other/python\n", result.stderr)

    def test_signals(self):
        """A closed pipe ends the program, as if a shell had started it."""
        result = self.run_program("kill -s PIPE $$; echo survived")
        self.assertEqual((result.stdout, result.returncode), ("", -13), result.stderr)
