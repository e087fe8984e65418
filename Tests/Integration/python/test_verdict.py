"""The last line of scripts/test, with tiers that stand in for the real ones."""

import os
import re
import shutil
import signal
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

SCRIPTS = Path(__file__).parents[3] / "scripts"
# A tier whose Swift tests print the log $1, and fail.
SWIFT = 'source scripts/shell/swift.sh; swift() { echo "$log_text"; return 1; }; log_text=$1; swift_tests unit Any'
STARTED = "◇ Test one() started.\n◇ Test two() started.\n"


def start(top: Path, tier: str, *arguments: str) -> subprocess.Popen[str]:
    """Starts a copy of scripts/test on a tier with the code `tier`."""
    shutil.copytree(SCRIPTS / "shell", top / "scripts/shell")
    shutil.copy(SCRIPTS / "test", top / "scripts")
    run = top / "Tests/Integration/trial/run"
    run.parent.mkdir(parents=True)
    run.write_text(f"set -euo pipefail\n{tier}\n")
    run.chmod(0o755)
    command = [str(top / "scripts/test"), "trial", *arguments]
    # A shell cannot trap a signal that was ignored at its start.
    return subprocess.Popen(
        ["env", "--default-signal", *command],
        env={"PATH": os.environ["PATH"]},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        encoding="utf-8",
        start_new_session=True,
    )


def verdict(process: subprocess.Popen[str]) -> str:
    return re.split(r" (?=passed\.|failed: )", process.communicate()[0].splitlines()[-1], maxsplit=1)[1]


@pytest.mark.parametrize(
    "tier, status, expected",
    [
        ("true", 0, "passed."),
        ("sh -c 'exit 3'", 3, "failed: the command sh -c 'exit 3'."),
        ("exit 64", 64, "failed: the reason is above."),
        ("scripts/build", 127, "failed: the build."),
        ("scripts/setup spin", 127, "failed: the installation of packages (scripts/setup spin)."),
        ("source scripts/shell/common.sh; fail 'no model'", 1, "failed: no model."),
        ("kill -KILL $$", 137, "failed: the reason is above, with SIGKILL."),
    ],
)
def test_the_last_line_says_what_has_failed(tmp_path: Path, tier: str, status: int, expected: str) -> None:
    process = start(tmp_path, tier)
    assert verdict(process) == expected
    assert process.returncode == status


@pytest.mark.parametrize(
    "log, expected",
    [
        ("✘ Test two() failed after 1 seconds.\n✘ Test run with 2 tests failed after 1 seconds.", "two()"),
        ("Thread 1 crashed:\n0 0x1 Suite.two() + 8\nThread 2:\n0 0x2 Suite.one() + 8", "two() has crashed"),
        (
            "✔ Test one() passed after 1 seconds.\nerror: Exited with unexpected signal code 9",
            "the unit tests have died of signal 9 with 1 unfinished, such as two()",
        ),
    ],
)
def test_tests_in_swift_are_named(tmp_path: Path, log: str, expected: str) -> None:
    process = start(tmp_path, SWIFT, STARTED + log)
    assert verdict(process) == f"failed: {expected}."


@pytest.mark.parametrize("send, number", [(os.killpg, signal.SIGINT), (os.kill, signal.SIGTERM)])
def test_a_signal_stops_the_tier(tmp_path: Path, send: Callable[[int, int], None], number: signal.Signals) -> None:
    process = start(tmp_path, "trap 'echo cleaned up' EXIT; mkfifo never; echo ready; read -r <>never")
    assert process.stdout
    assert process.stdout.readline() == "ready\n"
    send(process.pid, number)
    assert verdict(process) == f"failed: stopped by {number.name}."
    assert process.returncode == -number
