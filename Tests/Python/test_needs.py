"""Which files and modules a program needs on another host."""

import json
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

from byzsgd._node import needs


def ask(*arguments, cwd=None):
    return json.loads(
        subprocess.run([sys.executable, needs.__file__, *arguments], cwd=cwd, capture_output=True, check=True).stdout
    )


class NeedsTests(unittest.TestCase):
    def needs(self, program, files, excluded=(), **request):
        """The answer for `program` in a directory with `files`, and the names of the files besides the program."""
        with tempfile.TemporaryDirectory() as top:
            directory = f"{top}/project"
            for name, text in {"main.py": program, **files}.items():
                os.makedirs(os.path.dirname(f"{directory}/{name}"), exist_ok=True)
                if text.startswith("-> "):
                    os.symlink(text[3:], f"{directory}/{name}")
                    continue
                with open(f"{directory}/{name}", "w", encoding="utf-8") as file:
                    file.write(text)
            if request.pop("runs", False):
                request["opened"] = f"{top}/opened"
                start = (
                    "import runpy; from byzsgd._node import needs; "
                    f"needs.record_opened({request['opened']!r}); runpy.run_path('main.py')"
                )
                subprocess.run([sys.executable, "-c", start], cwd=directory, check=True)
            answer = ask(
                "files",
                json.dumps(
                    {
                        "sources": [f"{directory}/main.py"],
                        "excluded": [f"{directory}/{name}" for name in excluded],
                        "withData": True,
                        **request,
                    }
                ),
                cwd=top,
            )
            names = {os.path.relpath(file["path"], directory) + " (data)" * file["isData"] for file in answer["files"]}
            return answer, names - {"main.py"}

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

    def test_paths_are_found_however_they_are_made(self):
        files = dict.fromkeys(
            [
                "a.txt",
                "assets/b.txt",
                "assets/c.txt",
                "words-de.txt",
                "words-en.txt",
                "tokens/x.json",
                "train/y.png",
                "z.csv",
            ],
            "",
        )
        for program, expected in {
            "open('a.txt')": {"a.txt"},
            "open('project/a.txt')": {"a.txt"},
            "open(os.path.join(os.path.dirname(__file__), 'assets', 'b.txt'))": {"assets/b.txt"},
            "ASSETS = Path(__file__).parent / 'assets'\n(ASSETS / 'b.txt').read_text()": {"assets/b.txt"},
            "HERE = os.path.dirname(__file__)\nopen(HERE + '/assets/c.txt')": {"assets/c.txt"},
            "open(f'words-{language}.txt')": {"words-de.txt", "words-en.txt"},
            "Tokenizer.from_pretrained('tokens')": {"tokens/x.json"},
            "np.loadtxt(f'{worker.path}/z.csv')": {"z.csv (data)"},
            "def load(directory): open(directory / 'z.csv')": {"z.csv (data)"},
            "open('a.txt', 'w'), torch.save(model, 'z.csv'), Path('a.txt').write_text(''), open(f'{name}.txt')": set(),
            "open(Path(worker.path) / 'z.csv'), open('z.csv')": {"z.csv"},
            "'a.txt'\nrun(mode='train'), table['train'], print(f'{n}s', f'{a}.{b}', '.', '', '/', '*', './')": set(),
        }.items():
            with self.subTest(program):
                self.assertEqual(self.needs(program, files)[1], expected)

    def test_what_a_program_opens_while_it_starts(self):
        program = (
            "import importlib\nimportlib.import_module('pl' 'ugin'.lower())\n"
            "open(open('name.txt').read()).read()\nopen('out'.upper(), 'w')"
        )
        _, names = self.needs(
            program, {"name.txt": "words.txt", "words.txt": "", "plugin.py": "", "other.txt": ""}, runs=True
        )
        self.assertEqual(names, {"name.txt", "words.txt", "plugin.py"})

    def test_secrets_runs_environments_and_data_directories_stay(self):
        files = dict.fromkeys(
            [
                ".env",
                "all/.git/config",
                "all/server-0.secret",
                "all/run/topology.yaml",
                "all/run/nodes/log.txt",
                "all/venv/pyvenv.cfg",
                "all/patients/a.csv",
                "all/fine.txt",
                "../outside.txt",
            ],
            "",
        )
        files.update({"all/key.txt": "-> server-0.secret", "all/far.txt": "-> ../../outside.txt"})
        self.assertEqual(
            self.needs("open('.env'), os.listdir('all'), open('../outside.txt')", files, ["all/patients"])[1],
            {"all/fine.txt"},
        )
        answer, names = self.needs("", files, patterns=[".env", "all/*.secret", "../outside.txt", "all/*.txt"])
        self.assertEqual((names, answer["unmatched"]), ({"all/fine.txt"}, [".env", "all/*.secret", "../outside.txt"]))

    def test_data_stay_if_the_hosts_have_their_own(self):
        self.assertEqual(
            self.needs("open(f'{directory}/a.csv'), open('b.csv')", {"a.csv": "", "b.csv": ""}, withData=False)[1],
            {"b.csv"},
        )

    def test_a_list_replaces_all_but_modules(self):
        _, names = self.needs(
            "import nets\nopen('a.txt')", dict.fromkeys(["nets.py", "a.txt", "b/c.txt"], ""), patterns=["b"]
        )
        self.assertEqual(names, {"nets.py", "b/c.txt"})

    def test_modules_of_this_package_do_not_count_as_installed(self):
        self.assertEqual(ask("missing", "json", "bridge", "no_such_module"), ["bridge", "no_such_module"])

    def test_possible_modules_include_those_with_computed_names(self):
        certain = {
            "main.py": "import helper, deep\nsys.path.append('lib')\nimport_module(f'nets.{name}')",
            "helper.py": "",
        }
        possible = dict.fromkeys(["beside.py", "lib/deep/__init__.py", "nets/small.py"], "")
        with tempfile.TemporaryDirectory() as top:
            for name, text in {**certain, **possible, "unnamed/other.py": ""}.items():
                path = pathlib.Path(top, name)
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_text(text)
            for question, expected in ("modules", certain), ("possible", certain | possible):
                self.assertEqual(
                    {os.path.relpath(path, top) for path in ask(question, f"{top}/main.py")}, set(expected)
                )
