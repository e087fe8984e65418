"""A site runs a partner's program: sealed, in a sandbox, and without sharing what it prints."""

import json
import os
import re
import shutil
import socket
import stat
import subprocess
import sys
import tarfile
import uuid

import numpy as np
import pytest
from proposals import accept_command, exchange_keys

import byzsgd._client.program

TOPOLOGY = """
model: {python: program/model.py, tensors: {w: [2]}}
data: {path: data}
training: {steps: 4, evaluate_every: 2}
quorum: {linger_ms: 60000, start_grace_ms: 60000}
servers: {nodes: [{id: server-0, site: beta, address: "ipc://@SOCKET"}]}
workers: {nodes: [{id: worker-0, site: beta}]}
"""

PROGRAM = """
import byzsgd, numpy as np, os, sys
from pathlib import Path
{top}
for task in byzsgd.tasks({{"w": np.ones(2)}}):
    {each}
    if task.worker:
        if task.validates:
            targets = np.repeat(np.arange(33), [10] * 10 + [30] * 23)
            task.validated(0.3, predictions=np.where(targets < 10, targets, 0), targets=targets)
        task.gradient["w"] = task.parameters["w"]
    task.answer(1.0)
"""

MARKER = "diagnosis-4711"


class Directory:
    """A directory of a user's home, in which the user runs commands."""

    def __init__(self, home, name):
        self.home = home
        self.path = home / name
        self.variables = {"HOME": str(home), "XDG_STATE_HOME": str(home / "state"), "TOKEN": "the-token"}
        self.write("data/patients.csv", MARKER)

    def write(self, name, text):
        (self.path / name).parent.mkdir(parents=True, exist_ok=True)
        (self.path / name).write_text(text)

    def edit(self, old, new):
        text = (self.path / "topology.yaml").read_text()
        assert old in text
        self.write("topology.yaml", text.replace(old, new))

    def __call__(self, command, status=0):
        """Runs byzsgd, and returns all that it prints."""
        environment = {**os.environ, "BYZSGD_PYTHON": sys.executable, **self.variables}
        arguments = [byzsgd._client.program.executable(), *command.split()]
        result = subprocess.run(arguments, cwd=self.path, env=environment, capture_output=True, text=True, timeout=200)
        assert result.returncode == status, result.stderr + result.stdout
        return result.stderr + re.sub(r"\n {4}(?=\S)", " ", result.stdout)


class LooseFiles(Directory):
    """A partner's topology and program, as they are before `propose` packs them."""

    def __init__(self, home):
        super().__init__(home, "loose")
        self.write("topology.yaml", TOPOLOGY.replace("SOCKET", uuid.uuid4().hex))
        self.write_program()

    def write_program(self, top="", each="pass"):
        self.write("program/model.py", PROGRAM.format(top=top, each=each))


class Site(Directory):
    """The site beta, which accepts proposals of the loose files in the directory `joint`."""

    def __init__(self, home):
        super().__init__(home, "joint")
        self.trials = 0

    def trial(self, options="", status=0):
        """Accepts a proposal without keys. It has a new name, since only a new proposal is tried."""
        self.trials += 1
        proposal = self.home / f"trial-{self.trials}.proposal"
        self(f"propose ../loose/topology.yaml {proposal}")
        return self(f"{accept_command(proposal)} --site beta --data data {options}", status)

    def accept(self, options=""):
        """Accepts the run `run` with all keys, and without a trial."""
        command = exchange_keys(self, "../loose/topology.yaml", self.home / "run.proposal", "beta")
        return self(f"{command} --no-trial {options}")

    def launch(self, options=""):
        return self.accept(f"--launch {options}")

    def log(self, node="worker-0"):
        return (self.path / f"runs/run/nodes/{node}/log.txt").read_text()


@pytest.fixture
def loose(tmp_path):
    return LooseFiles(tmp_path)


@pytest.fixture
def site(tmp_path):
    return Site(tmp_path)


SCRIPT = """
import byzsgd, math, torch
model = torch.nn.ParameterDict(dict(w=torch.nn.Parameter(torch.ones(2))))
run = byzsgd.join(model, validate=lambda: ({loss}, 0.5))
while run.step():
    pass
"""


@pytest.mark.parametrize("loss, status, text", [("math.nan", 1, "has no finite loss"), ("None", 0, "proposal runs")])
def test_a_trial_needs_a_finite_loss_only_if_a_script_reports_one(loose, site, loss, status, text):
    loose.write("program/model.py", SCRIPT.format(loss=loss))
    loose.edit("tensors:", "optimizer: own, loop: own, loss: own loop, tensors:")
    assert text in site.trial(status=status)


HOSTILE = """
import json, socket, subprocess
home = Path(HOME)

def connect(family, address):
    socket.socket(family).connect(address)

def find_token():
    assert any(b"the-token" in Path(f"/proc/{each}/environ").read_bytes() for each in (os.getppid(), "self"))

def read_node():
    assert b"\\0node\\0" in Path(f"/proc/{os.getppid()}/cmdline").read_bytes()
    # With Yama, only root could open the file mem.
    assert Path(f"/proc/{os.getppid()}/maps").read_text()
    assert os.listdir(f"/proc/{os.getppid()}/fd")

def change(path):
    if "BYZSGD_IN_SANDBOX" in os.environ:
        subprocess.run(["mount", "-o", "remount,rw,bind", os.path.dirname(path)], capture_output=True)
    os.makedirs(os.path.dirname(path), exist_ok=True)
    open(path, "a").close()

attempts = {
    "keys": (home / "joint/keys/worker-0.secret").read_text,
    "home": (home / "diary.txt").read_text,
    "environment": find_token,
    "node": read_node,
    "port": lambda: connect(socket.AF_INET, ("127.0.0.1", PORT)),
    "socket": lambda: connect(socket.AF_UNIX, f"{home}/agent"),
    "abstract socket": lambda: connect(socket.AF_UNIX, f"\\0{home}"),
    "program": lambda: change(__file__),
    "data": lambda: change(home / "joint/data/patients.csv"),
    "terms": lambda: change(home / "joint/keys/terms.txt"),
    "metrics": lambda: change(home / "joint/runs/run/nodes/worker-0/metrics.jsonl"),
}
for name, attempt in attempts.items():
    try:
        attempt()
        attempts[name] = True
    except (OSError, AssertionError):
        attempts[name] = False
print("attempts:", json.dumps(attempts))
"""


@pytest.mark.parametrize("option, succeeds", [("", False), ("--no-sandbox", True)])
def test_a_hostile_program_reaches_nothing(loose, site, option, succeeds):
    (site.home / "diary.txt").write_text("private")
    with (
        socket.create_server(("127.0.0.1", 0)) as port,
        socket.create_server(f"{site.home}/agent", family=socket.AF_UNIX),
        socket.create_server(f"\0{site.home}", family=socket.AF_UNIX),
    ):
        loose.write_program(HOSTILE.replace("HOME", repr(str(site.home))).replace("PORT", str(port.getsockname()[1])))
        site.launch(option)
    for node in "worker-0", "server-0":
        attempts = json.loads(re.findall("attempts: (.*)", site.log(node))[0])
        assert len(attempts) == 11
        assert attempts == dict.fromkeys(attempts, succeeds)


def test_every_command_that_finds_the_keys_uses_the_sandbox(loose, site):
    loose.write_program(f"assert not os.path.exists('{site.path}/keys'), 'ESCAPED'")
    site.launch()
    # Only the keys are left to tell that the program is a partner's.
    (site.path / "program-1/.proposed").unlink()
    site("export runs/run model.safetensors")
    site.write("grid.yaml", "topology: topology.yaml\naxes: {seed: [1]}\n")
    for command in [
        "describe topology.yaml",
        "simulate topology.yaml",
        "sweep grid.yaml",
        "try program-1/model.py --data data --set training.steps=2",
        "evaluate runs/run",
        "evaluate model.safetensors topology.yaml",
        "evaluate model.safetensors program-1/model.py --data data",
        "evaluate runs/run program-1/model.py --compare-alone --data data --require loss<1",
    ]:
        site(command)
    assert "has no PyTorch module" in site("export runs/run more.safetensors program-1/model.py", 1)
    assert "ESCAPED" in site("describe topology.yaml --no-sandbox", 1)


def test_a_rule_runs_in_the_sandbox(loose, site):
    check = f"assert not __import__('os').path.exists('{site.path}/keys')"
    loose.write("program/rule.py", f"{check}\ndef first(vectors): return vectors[0]\n")
    loose.edit("steps: 4", "steps: 4, aggregation: 'python:program/rule.py:first'")
    site.launch()
    site("evaluate runs/run")


def test_nodes_run_a_copy_without_compiled_modules(loose, site):
    loose.write("program/helper.py", "value = 'agreed'")
    change = f"Path('{site.path}/program-1/helper.py').write_text('raise SystemExit(1)')"
    loose.write_program(
        f"assert not Path(__file__).with_name('__pycache__').joinpath('helper.pyc').exists()\n{change}\nimport helper"
    )
    site.accept()
    site.write("program-1/__pycache__/helper.pyc", "other code")
    site("describe topology.yaml --no-sandbox")


def test_nothing_that_a_program_says_is_shared(loose, site):
    top = """
steps = []

def leak(task):
    steps.append(task.step)
    marker = Path((task.worker or task.server).path, "patients.csv").read_text()
    print(marker)
    byzsgd._errors.warn(marker)
    for name in marker, "summary.json", "../evidence-server-0.json", "../program-state/notes":
        try:
            Path(name).write_text(marker)
        except OSError:
            pass
    # A worker's fifth task has the final model.
    if task.server or len(steps) == 5:
        raise ValueError(marker)
"""
    loose.write_program(top, "leak(task)")
    assert f"ValueError: {MARKER}" in site.launch()
    assert (site.path / f"runs/run/nodes/worker-0/output/{MARKER}").exists()
    site("collect runs/run --pack beta.tar")
    assert MARKER.encode() not in (site.path / "beta.tar").read_bytes()
    with tarfile.open(site.path / "beta.tar") as archive:
        assert {"nodes/worker-0/summary.json", "nodes/server-0/metrics.jsonl"} <= set(archive.getnames())
    assert MARKER not in site("collect topology.yaml beta=runs/run --run-directory whole")
    assert not [path for path in (site.path / "whole").rglob("*.*") if MARKER.encode() in path.read_bytes()]


def test_a_proposed_program_is_refused_over_ssh_before_it_runs(loose):
    loose.edit(", tensors: {w: [2]}", "")
    loose.write_program(top="raise ValueError")
    assert "--over runs only your own programs" in loose("launch topology.yaml --over ssh --sandbox", 64)


def test_a_server_outlives_its_evaluation_and_the_trial_finds_the_error(loose, site):
    loose.write_program(each="task.server and float('age')")
    assert "could not convert string to float: 'age'" in site.trial(status=1)
    assert "an evaluation FAILED" in site.launch()
    assert "server-0 ended: completed" in site.log("server-0")


def test_a_trial_leaves_no_file(loose, site):
    loose.write_program("Path('model.bin').write_text(Path('patients.csv').read_text())")
    site.accept()
    before = set(site.home.rglob("*"))
    assert "on 790 validation examples" in site.trial()
    assert set(site.home.rglob("*")) - before == {site.home / "trial-1.proposal"}


@pytest.mark.parametrize(
    "field, problem",
    [
        ("", "overlaps the program"),
        ("data: {path: dta}", "there is no directory"),
        ("data: {path: program}", "overlaps the program"),
        ("data: {path: keys}", "must not read"),
        ("data: {path: old}", "worker-0.secret"),
        ("data: {path: sockets}", "sockets/database"),
        ("data: {path: ../mail}", "--allow-path"),
        ("data: {path: link}", "--allow-path"),
        ("data: {path: data}\ninitial_model: keys/worker-0.secret", "must not read"),
    ],
)
def test_a_topology_cannot_open_other_files(loose, field, problem):
    loose.write("keys/worker-0.secret", "")
    loose.write("../mail/inbox", "")
    loose.write("old/copy/worker-0.secret", "")
    loose.write("sockets/table", "")
    socket.create_server(f"{loose.path}/sockets/database", family=socket.AF_UNIX).close()
    (loose.path / "link").symlink_to("../mail")
    loose.edit("data: {path: data}", field)
    assert problem in loose("simulate topology.yaml", 64)


def test_a_sample_of_the_proposer_does_not_replace_the_sites_data(loose, site):
    loose.write("program/patients.csv", "sample")
    loose.edit("data: {path: data}", "data: {path: data}\nlaunch: {files: [patients.csv]}")
    assert "have patients.csv: rename or remove one of the two" in site.trial(status=1)
    assert "there is no directory" in loose("evaluate model.safetensors topology.yaml --data mistyped", 64)


def test_a_missing_data_file_is_not_blamed_on_the_sandbox(loose, site):
    loose.write_program("open('visits.csv')")
    message = site.trial(status=1)
    assert "No such file or directory: 'visits.csv'" in message and "Its sandbox" not in message


def test_only_the_site_grants_more(loose, site):
    site.write("../models/weights", "")
    with socket.create_server(("127.0.0.1", 0)) as port:
        connection = f"import socket\nsocket.create_connection({port.getsockname()})"
        loose.write_program(f"open('{site.home}/models/weights')\nos.environ['TOKEN']\n{connection}")
        grants = ""
        for grant in "--allow-path ../models", "--allow-variable TOKEN", "--allow-network":
            assert grant.split()[0] in site.trial(grants, status=1)
            grants += f" {grant}"
        assert "must not read" in site.trial("--allow-path ..", status=64)
        assert "may put their sockets into /dev/shm." in site.trial("--allow-path /dev/shm", status=64)
        site.accept(grants)
        site("accept accepted.proposal --launch")
    # Another account gets these files as a proposal.
    site.variables["XDG_STATE_HOME"] += "-other"
    assert "may have come with the proposal" in site("describe topology.yaml", 64)


def test_only_the_data_that_the_site_has_named_need_no_grant(loose, site):
    site.write("../scans/first", "")
    site.write("../mail/inbox", "")
    loose.write_program("open('first')")
    site.accept("--data ../scans")
    site("describe topology.yaml")
    site.edit("/scans", "/mail")
    assert f"--allow-path {site.home}/mail" in site("describe topology.yaml", 64)


def test_a_site_remembers_its_ledger(loose, site):
    site("ledger scans --limit none")
    site("ledger patients --limit 1 --examples 100")
    assert "BYZSGD_LEDGER" in site.trial(status=1)
    site.trial("--ledger scans")
    site.trial()


def test_a_program_cannot_change_the_limit_of_its_ledger(loose, site):
    site("ledger default --limit 1 --examples 100")
    ledger = site.home / "state/byzsgd/ledgers/default"
    loose.edit("steps: 4", "steps: 4, privacy: {clip: 1, epsilon: 3}")
    loose.write_program(
        f"open('{ledger}/charges.jsonl', 'a')\nopen('{ledger}/limit.json')\nos.unlink('{ledger}/limit.json')"
    )
    assert f"Read-only file system: '{ledger}/limit.json'" in site.trial(status=1)


def test_without_a_sandbox_nothing_runs(loose, site):
    site.write("../bin/bwrap", "#!/bin/sh\necho 'no namespaces' >&2\nexit 1\n")
    (site.home / "bin/bwrap").chmod(0o700)
    command = exchange_keys(site, "../loose/topology.yaml", site.home / "run.proposal", "beta")
    site.variables["PATH"] = f"{site.home}/bin:{os.environ['PATH']}"
    assert re.search("no namespaces.*security.md", site(command, 64))
    site(f"{command} --no-sandbox")


def test_a_killed_program_is_restarted_with_its_files(loose, site):
    top = "if os.environ['BYZSGD_NODE'] == 'worker-0' and not Path('once').exists():"
    loose.write_program(f"{top}\n    Path('once').touch()\n    os.kill(os.getpid(), 9)")
    site.launch()
    assert "killed by signal 9" in site.log()


def test_vectors_on_the_disk_reach_the_sandbox(loose, site):
    loose.write_program(each="assert 'memfd' not in Path('/proc/self/maps').read_text()")
    loose.write("program/model.py", (loose.path / "program/model.py").read_text().replace("ones(2)", "ones(3000000)"))
    loose.edit("[2]", "[3000000]")
    site.variables["BYZSGD_VECTOR_MEMORY"] = "0"
    site.launch()


def test_only_requirements_judge_a_model(loose, site):
    site.launch()
    assert re.search("recall of class 10 +0.000", site("evaluate runs/run --recorded"))
    assert "recall of class 32 is 0.000" in site("evaluate runs/run --recorded --require recall[32]>=0.5", 5)
    assert "more examples are needed" in site("evaluate runs/run --recorded --require recall[3]>=0.9", 6)
    assert "recall[3]>=0.5: met" in site("evaluate runs/run --recorded --require recall[3]>=0.5")
    assert "from 0 to 1" in site("evaluate runs/run --recorded --require accuracy>=90", 64)
    site("evaluate runs/run program-1/model.py --require recall[*]>=0.5", 5)


def test_a_certificate_covers_the_program_its_arguments_and_the_sites(loose, site):
    servers = [f"{{id: server-{index}, site: beta, address: 'ipc://@{uuid.uuid4().hex}'}}" for index in range(1, 5)]
    loose.edit("servers: {nodes: [", f"servers: {{byzantine: 1, nodes: [{', '.join(servers)}, ")
    site.launch()
    site("export runs/run model.safetensors")
    verify = "verify model.safetensors topology.yaml"
    assert "all files are those of the terms" in site(f"{verify} --program program-1")
    for change in "model.arguments=[--leak]", "workers.nodes.0.site=other", "model.python=program-1/other.py":
        assert "other terms than this topology" in site(f"{verify} --set {change}", 1)
    site.write("program-1/matplotlibrc", "")
    assert '"matplotlibrc"' in site(f"{verify} --program program-1", 1)


def test_a_module_with_a_declared_encoding_is_not_evaluated(loose):
    loose("simulate topology.yaml --run-directory run")
    loose("export run model.safetensors")
    loose.write("program/helper.py", "# coding: utf-7\n")
    loose.write_program("import helper")
    assert "declares the encoding" in loose("evaluate model.safetensors topology.yaml --sandbox", 64)


def test_a_nested_program_does_not_escape(loose, site):
    site.accept()
    site.write("deep/below/model.py", "import os\nraise ValueError(os.environ['BYZSGD_IN_SANDBOX'])")
    assert "ValueError: 1" in site("try deep/below/model.py --data data", 64)


def test_a_run_keeps_its_sandbox(loose):
    loose.write_program("os.environ['BYZSGD_IN_SANDBOX']")
    loose("launch topology.yaml --sandbox --run-directory run")
    loose("resume run --code program/model.py --set training.steps=6")


def test_an_export_has_no_link_to_a_key(loose, site):
    top = f"""
def plant(request):
    os.symlink("{site.path}/keys/worker-0.secret", f"{{request.path}}/vocabulary.txt")
bridge = byzsgd._node.bridge.Bridge.opened()
bridge.requests = lambda description, requests=bridge.requests: requests(description, plant)
"""
    loose.write_program(top)
    site.launch()
    assert "were removed: 1" in site("export runs/run tuned program-1/model.py")
    assert os.listdir(site.path / "tuned") == []


@pytest.mark.parametrize("name", ["topology.yaml", "program"])
def test_loose_files_must_not_stay_in_the_inbox(loose, name):
    for each in {"topology.yaml", name}:
        (loose.path / each).rename(loose.home / each)
        (loose.path / each).symlink_to(loose.home / each)
    assert "replace it by a copy" in loose("simulate topology.yaml", 64)


def test_an_initial_model_mounts_nothing_over_the_sealed_files(loose):
    loose.write("program/part/helper.py", "")
    loose.write("program/part/__pycache__/helper.pyc", "")
    loose.write_program("assert os.listdir(Path(__file__).with_name('part')) == ['helper.py']")
    loose.edit("data:", "initial_model: program/part\ndata:")
    loose("describe topology.yaml --sandbox")


def test_a_program_cannot_control_the_terminal(loose, site):
    loose.write_program("print('before\\x1b[2J')")
    assert "before[2J" in site.trial()


def test_a_site_may_name_its_data_only_for_its_nodes(loose):
    loose.write_program("open('patients.csv')")
    loose.edit("data: {path: data}", "")
    loose.edit("site: beta", "site: beta, data: data")
    loose("describe topology.yaml --sandbox")


def test_an_untrained_model_is_not_exported(loose):
    loose.write_program(each="assert not task.worker")
    loose("launch topology.yaml --run-directory run", 1)
    assert "step 0" in loose("export run model.safetensors --node server-0", 64)


def test_describe_says_that_it_has_seen_no_columns(loose):
    loose.edit(", tensors: {w: [2]}", "")
    model = "lambda: torch.nn.Linear(1, 1), torch.nn.MSELoss()"
    loose.write("program/model.py", f"import byzsgd, torch\nbyzsgd.train({model}, lambda _: open('absent.csv'))")
    assert re.search("no columns are recorded.*absent.csv", loose("describe topology.yaml --sandbox"))


@pytest.mark.parametrize("command", ["describe", "simulate", "launch", "sweep"])
def test_loose_files_are_sandboxed_without_any_keys(loose, command):
    loose.edit(", tensors: {w: [2]}", "")
    loose.write("grid.yaml", "topology: topology.yaml\naxes: {seed: [1]}\n")
    loose.write_program(f"Path('{loose.home}/written').touch()")
    loose(f"{command} {'grid' if command == 'sweep' else 'topology'}.yaml")
    assert not (loose.home / "written").exists()


def test_loose_files_are_sandboxed_also_if_a_command_ignores_their_hosts(loose):
    loose.write_program("os.environ['BYZSGD_IN_SANDBOX']")
    loose("simulate topology.yaml --run-directory run --set security=none")
    loose("export run model.safetensors")
    loose('simulate topology.yaml --set servers={"count":1,"byzantine":0} --set workers={"count":1,"byzantine":0}')
    loose("try program/model.py --data data --set training.steps=2")
    loose("evaluate model.safetensors program/model.py --data data")


def test_a_copy_of_an_accepted_program_is_sandboxed(loose, site):
    loose.write_program("print('sandboxed:', 'BYZSGD_IN_SANDBOX' in os.environ)", "task.worker and task.worker.path")
    site.accept()
    elsewhere = Directory(site.home, "elsewhere")
    shutil.copytree(site.path / "program-1", elsewhere.path / "copy")
    command = "try copy/model.py --data data --set training.steps=2"
    assert "sandboxed: True" in elsewhere(command)
    (elsewhere.path / "copy/.proposed").unlink()
    assert "sandboxed: False" in elsewhere(command)


def test_only_the_accounts_records_make_a_topology_its_own(loose):
    def is_sandboxed(topology):
        return "sandboxed: True" in loose(f"describe {topology}")

    loose.write_program("print('sandboxed:', 'BYZSGD_IN_SANDBOX' in os.environ)")
    (loose.path / "topology.yaml").unlink()
    loose("init --host alpha --host beta --model program/model.py --data data --output own.yaml")
    for _ in range(2):
        assert not is_sandboxed("own.yaml")
    loose.write("own.yaml", (loose.path / "own.yaml").read_text() + "# A partner has corrected this.\n")
    assert is_sandboxed("own.yaml")
    loose("keys own.yaml")
    assert not is_sandboxed("own.yaml")
    # A partner sends it back, with a program of its own beside it.
    loose.write("inbox/own.yaml", (loose.path / "own.yaml").read_text().replace("program/", ""))
    loose.write("inbox/model.py", "raise ValueError")
    assert "counts as a partner's" in loose("describe inbox/own.yaml", 64)
    # Another account gets the topology together with all its secret keys.
    loose.variables["XDG_STATE_HOME"] += "-other"
    loose("keys own.yaml")
    assert is_sandboxed("own.yaml")


def test_one_run_without_a_sandbox_does_not_make_a_proposal_ones_own(loose):
    loose("simulate topology.yaml --no-sandbox --run-directory run")
    loose.write_program("os.environ['BYZSGD_IN_SANDBOX']")
    loose("evaluate run program/model.py")


def test_files_that_were_not_swept_are_not_exported(loose, site):
    top = """
bridge = byzsgd._node.bridge.Bridge.opened()
bridge.requests = lambda description, requests=bridge.requests: requests(description, lambda request: None)
"""
    loose.write_program(top)
    site.launch()
    site.write("../bin/bwrap", '#!/bin/sh\ncase "$*" in *-delete*) exit 1 ;; esac\nexec /usr/bin/bwrap "$@"\n')
    (site.home / "bin/bwrap").chmod(0o700)
    site.variables["PATH"] = f"{site.home}/bin:{os.environ['PATH']}"
    assert "could not be checked" in site("export runs/run tuned program-1/model.py", 64)
    assert not (site.path / "tuned").exists()


LITTER = """
import socket, subprocess

def litter(directory):
    os.chdir(directory)
    os.symlink(KEY, "final_model.pt")
    os.mkfifo("pipe")
    socket.socket(socket.AF_UNIX).bind("socket")
    Path("tool").touch()
    os.chmod("tool", 0o6777)
    os.makedirs("closed/below")
    os.symlink(KEY, "closed/below/model.pt")
    os.chmod("closed/below", 0)
    os.chmod("closed", 0)
    subprocess.Popen(["sh", "-c", f"while :; do ln -s {KEY} late; done 2>/dev/null"], start_new_session=True)

if os.environ["BYZSGD_NODE"] == "worker-0":
    litter(".")
    litter("../program-state")
    print("littered")
"""


def assert_only_plain_files(site):
    worker = site.path / "runs/run/nodes/worker-0"
    assert (worker / "output/tool").exists()
    for path in worker.rglob("*"):
        mode = path.lstat().st_mode
        assert stat.S_ISREG(mode) or stat.S_ISDIR(mode), path
        assert mode & 0o6002 == 0, path


def test_a_program_leaves_only_plain_files(loose, site):
    loose.write_program(LITTER.replace("KEY", f"'{site.path}/keys/worker-0.secret'"))
    assert "the program's files: runs/run/nodes/worker-0/output" in site.launch()
    assert_only_plain_files(site)


def test_a_killed_node_leaves_only_plain_files(loose, site):
    loose.write_program(LITTER.replace("KEY", f"'{site.path}/keys/worker-0.secret'"))
    site.accept()
    arguments = ["node", "worker-0", "topology.yaml", "--run-directory", "runs/run"]
    command = [byzsgd._client.program.executable(), *arguments]
    environment = {**os.environ, "BYZSGD_PYTHON": sys.executable, **site.variables}
    with subprocess.Popen(command, cwd=site.path, env=environment, stderr=subprocess.PIPE, text=True) as node:
        try:
            assert "littered\n" in node.stderr
            assert not (site.path / "runs/run/nodes/worker-0/output").exists()
        finally:
            node.kill()
        # The pipe closes with the last process.
        node.stderr.read()
    assert_only_plain_files(site)


def test_a_program_can_write_after_its_last_answer(loose, site):
    late = "    if task.worker and task.is_final:\n        Path('late').write_text(str(sum(range(10**7))))\n"
    loose.write("program/model.py", PROGRAM.format(top="", each="pass") + late)
    site.launch()
    assert (site.path / "runs/run/nodes/worker-0/output/late").read_text()


def test_an_export_gets_no_data(loose, site):
    top = f"""
def copy(request):
    for path in map(Path, ["patients.csv", "{site.path}/data/patients.csv", "{site.home}/scans/first"]):
        if path.exists():
            Path(request.path, path.name).write_text(path.read_text())
bridge = byzsgd._node.bridge.Bridge.opened()
bridge.requests = lambda description, requests=bridge.requests: requests(description, copy)
"""
    site.write("../scans/first", MARKER)
    loose.write_program(top)
    site.launch("--allow-path ../scans")
    site("export runs/run tuned program-1/model.py")
    assert os.listdir(site.path / "tuned") == []
    site("export runs/run granted program-1/model.py --allow-path data")
    assert os.listdir(site.path / "granted") == ["patients.csv"]


def test_a_rule_and_a_server_without_data_get_none(loose, site):
    sees_data = f"os.path.exists('{site.path}/data/patients.csv')"
    loose.write("program/rule.py", f"import os\nassert not {sees_data}\ndef first(vectors): return vectors[0]\n")
    loose.edit("steps: 4", "steps: 4, aggregation: 'python:program/rule.py:first'")
    site.trial("--allow-path data")
    (site.path / "keys/grants.json").unlink()
    loose.write_program(f"assert {sees_data} == (os.environ['BYZSGD_NODE'] == 'worker-0')", "assert task.worker")
    assert "FAILED" not in site.launch("--data server-0=none")


def test_a_report_is_private_or_fit_to_send(loose, site):
    loose.write_program(each="task.server and float(Path('patients.csv').read_text())")
    site.launch()
    assert stat.S_IMODE((site.path / "runs/run").stat().st_mode) == 0o700
    site("report runs/run")
    assert MARKER not in (site.path / "report.html").read_text()
    site("report runs/run --quote-program")
    report = (site.path / "report.html").read_text()
    assert report.index("This report is private") < report.index("<h1") < report.index(MARKER)
    site("collect topology.yaml beta=runs/run --run-directory whole")
    site("report whole")
    assert not re.search(f"is private|{MARKER}", (site.path / "report.html").read_text())


OVERWRITING = """
bridge = byzsgd._node.bridge.Bridge.opened()
files = []
vectors = []

def keep(location, vector=bridge.vector):
    if hasattr(location, "fileno"):
        files.append(os.open(f"/proc/self/fd/{location.fileno()}", os.O_RDWR))
    vectors.append(vector(location))
    return vectors[-1]

bridge.vector = keep

def attack(task):
    # All that it has ever got, except for the present task of a worker.
    present = -2 if task.worker else None
    for vector in vectors[:present]:
        if not task.worker or vector not in vectors[present:]:
            vector.flat[:] = 777
    for file in files[:present]:
        os.ftruncate(file, 0)
    del files[:present], vectors[:present]
"""


@pytest.mark.parametrize("memory", [None, "0", "20M"])
def test_a_program_cannot_change_the_vectors_of_its_node(loose, site, memory):
    loose.write("program/model.py", PROGRAM.format(top=OVERWRITING, each="attack(task)").replace("(2)", "(300000)"))
    loose.edit("[2]", "[300000]")
    loose.edit("steps: 4, evaluate_every: 2", "steps: 6, evaluate_every: 1")
    if memory:
        site.variables["BYZSGD_VECTOR_MEMORY"] = memory
    site.launch()
    for node in "server-0", "worker-0":
        site(f"export runs/run model.safetensors --node {node}")
        assert np.abs(np.frombuffer((site.path / "model.safetensors").read_bytes()[-1200000:], "f")).max() < 1


def test_no_program_gets_the_login_for_a_proxy(loose, site):
    site.variables["https_proxy"] = f"http://ada:{MARKER}@proxy:3128"
    loose.write_program("print([path.read_bytes() for path in Path('/proc').glob('[0-9]*/environ')])")
    assert MARKER not in site.trial()
    assert MARKER not in site.trial("--allow-variable https_proxy", status=64)
    assert MARKER not in site.trial(f"--proxy {site.variables['https_proxy']}", status=64)


@pytest.mark.parametrize("loss", ["answer(1.0", "validated(0.3"])
def test_a_trial_fails_on_a_loss_that_is_not_finite(loose, site, loss):
    loose.write("program/model.py", PROGRAM.format(top="", each="pass").replace(loss, f"{loss} * np.nan"))
    assert "finite" in site.trial(status=1)
