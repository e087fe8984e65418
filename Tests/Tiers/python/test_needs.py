"""Which files and modules a program needs on another host."""

import contextlib
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

from byzsgd._node import needs


def ask(*arguments):
    process = subprocess.run([sys.executable, needs.__file__, *arguments], capture_output=True, check=True)
    return json.loads(process.stdout)


@contextlib.contextmanager
def project(program, files):
    """A directory with `program` as main.py, and `files`. A text such as `-> target` makes a link."""
    with tempfile.TemporaryDirectory() as top:
        directory = pathlib.Path(top, "my project")
        for name, text in {"main.py": program, **files}.items():
            path = directory / name
            path.parent.mkdir(parents=True, exist_ok=True)
            if text.startswith("-> "):
                path.symlink_to(text[3:])
            else:
                path.write_text(text)
        yield directory


class NeedsTests(unittest.TestCase):
    def needs(self, program, files, patterns=()):
        """The answer for `program` in a directory with `files`, and the names of the files besides the program."""
        with project(program, files) as directory:
            answer = ask("files", json.dumps({"sources": [f"{directory}/main.py"], "patterns": patterns}))
            return answer, {os.path.relpath(file["path"], directory) for file in answer["files"]} - {"main.py"}

    def test_imports_are_followed(self):
        answer, names = self.needs(
            "import nets, torch.nn\nfrom text.parts import split\ndef later():\n    import late, pandas\ntry:\n    "
            "import wandb\nexcept ImportError:\n    pass",
            {
                "nets.py": "import nets, yaml",
                "late.py": "",
                "text/__init__.py": "from . import clean",
                "text/clean.py": "from .parts import split",
                "text/parts.py": "",
                "text/unused.py": "import scipy",
                "unused.py": "",
                "broken.py": "(",
            },
        )
        self.assertEqual(names, {"nets.py", "late.py", "text/__init__.py", "text/clean.py", "text/parts.py"})
        self.assertEqual((answer["modules"], answer["laterModules"]), (["numpy", "torch", "yaml"], ["pandas"]))

    def test_a_file_that_the_program_reads_stays(self):
        program = "import pandas as pd\npd.read_csv('patients.csv')\nimportlib.import_module('plugin')"
        self.assertEqual(self.needs(program, {"patients.csv": "ill", "plugin.py": ""})[1], set())

    def test_secrets_runs_and_environments_stay(self):
        files = dict.fromkeys(
            [
                ".env",
                "all/.git/config",
                "all/server-0.secret",
                "all/run/topology.yaml",
                "all/run/nodes/log.txt",
                "all/venv/pyvenv.cfg",
                "all/fine.txt",
                "../outside.txt",
            ],
            "",
        )
        files.update({"all/key.txt": "-> server-0.secret", "all/far.txt": "-> ../../outside.txt"})
        self.assertEqual(self.needs("", files, patterns=["."])[1], {"all/fine.txt"})
        answer, names = self.needs("", files, patterns=[".env", "all/*.secret", "../outside.txt", "all/*.txt"])
        self.assertEqual((names, answer["unmatched"]), ({"all/fine.txt"}, [".env", "all/*.secret", "../outside.txt"]))

    def test_a_list_adds_to_the_modules(self):
        _, names = self.needs(
            "import nets\nopen('a.txt')", dict.fromkeys(["nets.py", "a.txt", "b/c.txt"], ""), patterns=["b"]
        )
        self.assertEqual(names, {"nets.py", "b/c.txt"})

    def test_a_listed_module_brings_its_packages_and_imports(self):
        files = {"nets/__init__.py": "", "nets/small.py": "import layers", "nets/large.py": "", "layers.py": ""}
        _, names = self.needs("", files, patterns=["nets/small.py"])
        self.assertEqual(names, {"nets/__init__.py", "nets/small.py", "layers.py"})

    def test_errors_of_hosts_name_the_files_that_were_not_sent(self):
        names = ["a.csv", "my b.csv", "listed.csv", ".env", "data/c.csv", "images/1.png", "nets/small.py", "lib/own.py"]
        names += ["words/listed.json", "words/unlisted.txt"]
        absent = "FileNotFoundError: [Errno 2] No such file or directory:"
        with project("", dict.fromkeys([*names, "../outside.csv"], "")) as directory:
            copy = f"/home/ada/byzsgd-runs/run/alpha/files{directory}"
            for error, expected in {
                f"{absent} 'a.csv' (line 3)": ["a.csv"],
                f"{absent} '{copy}/nets/../my b.csv'": ["my b.csv"],
                f"{absent} 'images'": ["images"],
                f"FileNotFoundError: {directory}/my b.csv not found. (line 3)": ["my b.csv"],
                "ValueError: The provided filename a.csv does not exist": ["a.csv"],
                "/usr/bin/python3 lacks the module nets.small: put": ["nets/small.py"],
                "Python lacks the modules nets, own, and no other Python was found": ["lib/own.py", "nets"],
                "Python lacks the module .": [],
                "OSError: cannot load 'words'": ["words"],
                "ValueError: 'listed.csv' has no images": [],
                f"{absent} '/elsewhere/a.csv'": [],
                f"{absent} '{directory}/data/c.csv'": [],
                f"'absent.csv' '.env' '../outside.csv' '*' '\0' '{'x' * 5000}'": [],
            }.items():
                with self.subTest(error[:100]):
                    listed = ["listed.csv", "words/*.json"]
                    unsent = needs.unsent(
                        [f"{directory}/main.py"], listed, [f"{directory}/data"], [f"{copy}/main.py: {error}"]
                    )
                    self.assertEqual(unsent, expected)

    def test_modules_of_this_package_do_not_count_as_installed(self):
        self.assertEqual(ask("missing", "json", "bridge", "no_such_module"), ["bridge", "no_such_module"])

    def test_possible_modules_include_those_with_computed_names(self):
        certain = {"main.py", "helper.py"}
        possible = {"beside.py", "lib/deep/__init__.py", "nets/fast.so", "venv/own.py"}
        files = dict.fromkeys(
            [*possible, "helper.py", "../common/far.py", "a.csv", ".git/hook.py", "venv/pyvenv.cfg", "venv/lib/a.py"],
            "",
        )
        links = {"linked": "-> ../common", "lib/cycle": "-> .."}
        with project("import helper", files | links) as directory:
            for question, expected in ("modules", certain), ("possible", certain | possible | {"linked/far.py"}):
                found = ask(question, f"{directory}/main.py")
                self.assertEqual({os.path.relpath(path, directory) for path in found}, expected)
