"""Runs and sweeps from Python, with the installed program."""

import ast
import contextlib
import io
import json
import os
import pathlib
import pty
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import types
import unittest
from unittest import mock

import byzsgd
from byzsgd import _pickled
from byzsgd._client import progress, start

# A trusted server and three workers, which know their gradients.
SMALL = {
    "model": {"analytic": "quadratic", "dimension": 4, "noise": 1},
    "training": {"steps": 20, "evaluate_every": 10, "learning_rate": 0.2},
    "servers": {"count": 1},
    "workers": {"count": 3},
}

# Its functions exist nowhere else, as in a notebook: Python reads it from standard input.
SCRIPT = """
import byzsgd, json, signal, sys
import numpy as np

# A process inherits whether signals are ignored and blocked, from a shell in the background for instance.
signal.signal(signal.SIGINT, signal.default_int_handler)
signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGINT})

target = np.array([1, -2, 3], "float32")

def model():
    for task in byzsgd.tasks({"weight": np.zeros(3)}, loss="squares"):
        error = task.parameters["weight"] - target
        if task.gradient:
            task.gradient["weight"][...] = error
        task.answer(loss=(error ** 2).sum())

def middle(vectors, f):
    print("the rule runs", file=sys.stderr)
    return np.median(vectors, axis=0)

run = byzsgd.COMMAND({**json.loads('''SMALL'''), "model": model}, steps=STEPS, set={"training.aggregation": middle})
print(run.summary["loss"])
"""


def script(command, steps):
    small = json.dumps({**SMALL, "training": {"learning_rate": 1}})
    return SCRIPT.replace("COMMAND", command).replace("SMALL", small).replace("STEPS", str(steps))


class Directory(unittest.TestCase):
    """Each test has a current directory of its own."""

    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        previous = os.getcwd()
        self.addCleanup(directory.cleanup)
        self.addCleanup(os.chdir, previous)
        os.chdir(directory.name)

    def quietly(self, function, *arguments, **options):
        """Calls a function. Returns the result, and what it has printed on standard error."""
        with contextlib.redirect_stderr(io.StringIO()) as errors:
            return function(*arguments, **options), errors.getvalue()


class Runs(Directory):
    def test_options(self):
        run, errors = self.quietly(
            byzsgd.launch,
            SMALL,
            steps=10,
            set={"training.aggregation": "median", "name": "a"},
            faults={"worker-2": "reversed"},
            run_directory="here",
            no_restart=True,
        )
        summary = run.summary
        self.assertEqual(
            (str(run.directory), summary["outcome"], summary["steps"], summary["name"]), ("here", "completed", 10, "a")
        )
        self.assertEqual([worker.get("fault") for worker in summary["workers"]], [None, None, "reversed"])
        self.assertIn("step ", errors)
        self.assertEqual(os.listdir(), ["here"])

    def test_the_forms_of_a_topology(self):
        """A file, its text and a dictionary give the same simulated run."""
        text = "\n".join(f"{key}: {json.dumps(value)}" for key, value in SMALL.items())
        with open("small.yaml", "w") as file:
            file.write(text)
        digests = {
            self.quietly(byzsgd.simulate, each, set={"name": "a"})[0].summary["trace_digest"]
            for each in ("small.yaml", text, SMALL)
        }
        self.assertEqual(len(digests), 1)

    def test_errors(self):
        for topology, options, message in (
            ({**SMALL, "workers": {"count": -1}}, {}, "workers.count: must be"),
            ("no.yaml", {}, "cannot read no.yaml: no such file"),
            (SMALL, {"set": {"training.stepps": 3}}, "stepps"),
            (SMALL, {"steps": 2, "set": {"training.steps": 3}}, "pass only one of them"),
            (SMALL, {"colour": "red"}, "Unknown option '--colour'"),
        ):
            with self.assertRaises(ValueError) as caught:
                self.quietly(byzsgd.launch, topology, **options)
            self.assertIn(message, str(caught.exception))
            self.assertNotIn(os.getcwd(), str(caught.exception))
        self.assertEqual(os.listdir(), [])

    def test_the_choice_of_a_sandbox_is_passed_on(self):
        with mock.patch.object(start, "follow") as follow, mock.patch.object(start, "result"):
            byzsgd.launch("job.yaml", sandbox=False)
        follow.assert_called_once_with(["launch", "job.yaml", "--no-sandbox"])
        hint = start.continuation(["run", "--code", "a.py", "--sandbox"])
        self.assertEqual(hint, "to continue: byzsgd.resume('run', code=['a.py'], sandbox=True)")

    def test_bad_results(self):
        """A model that diverges is a result. A run that fails is none."""
        run, _ = self.quietly(byzsgd.simulate, SMALL, set={"training.learning_rate": 1e9})
        self.assertEqual(run.summary["outcome"], "diverged")
        with self.assertRaisesRegex(RuntimeError, "failed: (.*\n)+run directory: runs/topology-"):
            self.quietly(byzsgd.launch, SMALL, faults={"server-0": "crash:step=3"}, no_restart=True)

    def test_functions_of_the_main_module(self):
        for command in ("simulate", "launch"):
            result = subprocess.run([sys.executable, "-"], input=script(command, 60), capture_output=True, text=True)
            self.assertEqual(result.returncode, 0, result.stderr)
            self.assertLess(float(result.stdout), 0.1)

    def test_functions_that_cannot_be_passed(self):
        large = bytes(10 << 20)
        lock = threading.Lock()
        for function, message in (
            (lambda: lock, "function cannot be passed to other processes"),
            (lambda: large, "refers to 10 MB of data"),
        ):
            with self.assertRaisesRegex(ValueError, message):
                byzsgd.launch({**SMALL, "model": function})

    def test_a_function_changes_with_all_that_it_imports(self):
        files = {
            "outer.py": "from parts import middle\ndef rule(vectors): return middle.mean(vectors)",
            "parts/__init__.py": "",
            "parts/middle.py": "from . import inner\ndef mean(vectors):\n  import late",
            "parts/inner.py": "",
            "parts/named.py": "",
            "late.py": "",
            "unused.py": "",
        }
        os.mkdir("parts")
        for name, text in files.items():
            pathlib.Path(name).write_text(text)
        with mock.patch.object(sys, "path", [os.getcwd(), *sys.path]), mock.patch.dict(sys.modules):
            import outer

            def rule(vectors):
                from parts import named

                return outer.rule(vectors), named

            for name, text in files.items():
                before = _pickled.write(rule)
                pathlib.Path(name).write_text(f"{text}\n# Changed.")
                self.assertEqual(_pickled.write(rule) == before, name == "unused.py", name)

    def test_links_among_the_files_of_functions(self):
        """`runs` may come from another person, who can predict the path."""
        directory = pathlib.Path(_pickled.write(len)[0]).parent
        precious = pathlib.Path("own", directory.name, "thesis").absolute()
        precious.parent.mkdir(parents=True)
        precious.touch()
        for link, target in (directory, precious.parent), (directory.parent, precious.parent.parent):
            shutil.rmtree(directory.parent)
            link.parent.mkdir(exist_ok=True)
            link.symlink_to(target)
            with self.assertRaisesRegex(OSError, "is a link"):
                _pickled.write(len)
            self.assertEqual(os.listdir(precious.parent), ["thesis"])

    def test_a_program_that_ends_without_a_word(self):
        program = pathlib.Path("program").absolute()
        for line, message in ("kill -KILL $$", "killed by signal 9"), ("exit 3", "ended with status 3"):
            program.write_text(f"#!/bin/sh\n{line}\n")
            program.chmod(0o700)
            for function in byzsgd.sweep, byzsgd.worst_case, byzsgd.launch:
                with mock.patch.dict(os.environ, BYZSGD_EXECUTABLE=str(program)):
                    self.assertRaisesRegex(RuntimeError, message, function, "any.yaml")

    def test_a_terminal(self):
        """It shows a row for each node."""
        code = f"import byzsgd; byzsgd.simulate({SMALL}); byzsgd.simulate('no.yaml')"
        reader, writer = pty.openpty()
        subprocess.run([sys.executable, "-c", code], stderr=writer, env={**os.environ, "TERM": "xterm", "NO_COLOR": ""})
        os.close(writer)
        shown = []
        with open(reader, "rb", buffering=0) as file:
            progress.read(file, shown.append)
        self.assertIn("worker-2", "".join(shown))
        self.assertIn("ValueError: cannot read no.yaml", "".join(shown))

    def test_a_notebook(self):
        """One output has the messages, and below them the progress, which the result replaces."""
        shown = []
        handle = types.SimpleNamespace(update=lambda data, raw: shown.append(data["text/plain"].split("\n")))

        def display(data, raw, display_id):
            handle.update(data, raw)
            return handle

        shell = types.SimpleNamespace(kernel="a kernel")
        modules = {
            "IPython": types.SimpleNamespace(get_ipython=lambda: shell),
            "IPython.display": types.SimpleNamespace(display=display),
        }
        with mock.patch.dict(sys.modules, modules):
            byzsgd.launch(SMALL)
        self.assertTrue(any(lines[-1].startswith("step ") for lines in shown), shown)
        start = r"\Awarning: one server .*\nwarning: .* plain average.*\ntolerated attackers: servers 0 of 1, .*\n"
        self.assertRegex("\n".join(shown[-1]), start + r"completed: 20 steps in .*\Z")

    def test_an_interrupt(self):
        """The nodes save their state, and the exception has the call that continues the run."""
        with subprocess.Popen(
            [sys.executable, "-c", script("launch", 10**6)], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
        ) as process:
            while "training loss" not in process.stderr.readline():
                self.assertIsNone(process.poll())
            process.send_signal(signal.SIGINT)
            _, errors = process.communicate()
        self.assertIn("KeyboardInterrupt: to continue: byzsgd.resume(", errors)
        call = ast.parse(errors.rpartition("to continue: ")[2].strip(), mode="eval").body
        directory = ast.literal_eval(call.args[0])
        options = {option.arg: ast.literal_eval(option.value) for option in call.keywords}
        reached = byzsgd.Run(directory).summary["steps"]
        run, _ = self.quietly(byzsgd.resume, directory, steps=reached + 50, **options)
        self.assertEqual((run.summary["outcome"], run.summary["steps"]), ("completed", reached + 50))


class Results(Directory):
    def test_a_long_run_has_a_sample_and_all_recent_steps(self):
        os.makedirs("run/nodes/server-0")
        for name, steps in ("metrics", [2, 4, 6, 8]), ("recent", [5, 6, 7, 8, 9]):
            with open(f"run/nodes/server-0/{name}.jsonl", "w") as file:
                file.writelines(
                    json.dumps(line) + "\n" for line in [*({"step": step} for step in steps), {"resumed": 7}]
                )
        self.assertEqual([line["step"] for line in byzsgd.Run("run").steps()], [2, 4, 5, 6, 7])

    def test_a_run(self):
        run, _ = self.quietly(byzsgd.simulate, SMALL)
        frame = run.evaluations(frame=True)
        self.assertEqual(list(frame["step"]), [10, 20])
        self.assertEqual(frame.to_dict("records"), run.evaluations())
        self.assertEqual(len(run.steps(frame=True)), len(run.steps()))
        self.assertIn("<img", run._repr_html_())
        both = byzsgd.figures({"with a/b <": run, "other": run})
        self.assertIn("with a b &lt;", both["loss"])

    def test_a_notebook_names_unexpected_findings(self):
        os.makedirs("run/nodes")
        workers = [{"id": "worker-0", "honest": True}, {"id": "worker-1", "honest": True, "fault": "slow"}]
        findings = [{"late_worker": {"node": worker["id"]}} for worker in workers]
        pathlib.Path("run/summary.json").write_text(json.dumps({"workers": workers, "findings": [*findings, 7]}))
        page = byzsgd.Run("run")._repr_html_()
        self.assertIn("late_worker (worker-0)", page)
        self.assertNotIn("late_worker (worker-1)", page)

    def test_a_sweep(self):
        with open("small.yaml", "w") as file:
            json.dump(SMALL, file)
        grid = {
            "topology": "small.yaml",
            "axes": {
                "rule": {
                    "=a|b": {"training.aggregation": "mda"},
                    "mean": {"training.aggregation": lambda vectors: vectors.mean(axis=0)},
                },
                "seed": [1, 2],
            },
        }
        sweep, _ = self.quietly(byzsgd.sweep, grid, steps=10, jobs=1)
        rows = [(row["rule"], row["seed"], row["steps"]) for row in sweep.results()]
        self.assertEqual(rows, [("=a|b", 1, 10), ("=a|b", 2, 10), ("mean", 1, 10), ("mean", 2, 10)])
        self.assertEqual(list(sweep.results(frame=True)["steps"]), [10] * 4)
        self.assertEqual(sweep.table[0], ["=a|b", "mean"])
        self.assertIn("<th>=a|b</th>", sweep._repr_html_())
        _, errors = self.quietly(byzsgd.sweep, grid, steps=10, jobs=1, only={"rule": ["mean"], "seed": [1, 2]})
        self.assertIn("2 of 2 runs already have results", errors)

    def test_the_worst_case(self):
        def mean(vectors):
            return vectors.mean(axis=0)

        topology = {**SMALL, "workers": {"count": 4, "byzantine": 1}}
        options = {"rules": [mean, {"rule": "median", "before": ["nnm"]}], "attacks": ["reversed"], "seeds": 1}
        cases, _ = self.quietly(byzsgd.worst_case, topology, **options)
        self.assertEqual([rule["worst"]["attack"] for rule in cases.summary["rules"]], ["reversed"] * 2)
        self.assertIn("median", cases.summary["recommended"])
        self.assertEqual(len(cases.results()), 5)
        self.assertIn("<iframe sandbox", cases._repr_html_())
        with self.assertRaisesRegex(RuntimeError, r"but\s+the\s+limit\s+is"):
            self.quietly(byzsgd.worst_case, topology, max_loss=10, **options)

    def test_directories_of_others(self):
        """They can have any text and any types in their files."""
        attack = "<script>alert(1)</script>"
        for summary in (
            {
                "outcome": attack,
                "steps": attack,
                "accuracy": [attack],
                "reasons": [attack],
                "warnings": {attack: attack},
                "servers": [{"id": attack, "fault": {attack: 1}}, attack, 3],
                "workers": attack,
            },
            [attack],
            attack,
            None,
        ):
            os.makedirs("run/nodes", exist_ok=True)
            with open("run/summary.json", "w") as file:
                json.dump(summary, file)
            self.assertNotIn("<script", byzsgd.Run("run")._repr_html_())
        with open("run/results.csv", "w") as results, open("run/table.md", "w") as table:
            results.write(f"a,{attack}\n1")
            table.write(f"{attack}\n\n| {attack} |\n| --- |\n| {attack} |\n")
        self.assertNotIn("<script", byzsgd.Sweep("run")._repr_html_())
