"""The working directory of an app."""

import os
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from byzsgd._node import workspace


@pytest.fixture
def enter(tmp_path, monkeypatch):
    """Writes files, enters the working directory of `app`, and returns the paths of the files there."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(os, "environ", {})
    # Neither could be undone in the process of the tests.
    monkeypatch.setattr(workspace, "read_only_root", lambda: Path("/"))
    monkeypatch.setattr(sys, "addaudithook", lambda _: None)

    def enter(files, data="data", output="output", is_sealed=False):
        for name, text in {"app/app.py": "code", **files}.items():
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name).write_text(text)
        (tmp_path / output).mkdir(exist_ok=True)
        order = {"max_megabytes": 1, "is_sealed": is_sealed, "output": tmp_path / output, "data": tmp_path / data}
        workspace.enter(f"{tmp_path}/app/app.py", order)
        found = (Path(parent, name) for parent, _, names in os.walk(".", followlinks=True) for name in names)
        return set(map(str, found)) - {workspace.VERSIONS}

    return enter


def run_app(top: Path, code: str, data: str = "data", is_dry: bool = False, has_bubblewrap: bool = True) -> None:
    """Runs `code` in a new process, in the working directory of `top / "app"`."""
    order = {"max_megabytes": 1, "is_sealed": False, "app": {}, "data": str(top / data)}
    if not is_dry:
        order["output"] = str(top / "output")
    for name in "app", "output":
        (top / name).mkdir(exist_ok=True)
    start = f"""
import os, runpy, shutil
from pathlib import Path
runpy.run_path({workspace.__file__!r})["enter"]({str(top / "app")!r}, {order!r})
"""
    if not has_bubblewrap:
        (top / "bwrap").write_text("#!/bin/sh\nexit 1\n")
        (top / "bwrap").chmod(0o755)
    environment = {"PATH": f"{top}:{os.defpath}"}
    subprocess.run([sys.executable, "-c", start + code], env=environment, check=True)


def contents(*directories: Path) -> dict[Path, str]:
    return {path: path.read_text() for top in directories for path in top.rglob("*") if path.is_file()}


@pytest.fixture
def inputs(tmp_path: Path) -> tuple[Path, Path]:
    """The data directory, and another one to which its links lead."""
    for name in "data/model", "data/deep/er/model", "other/file", "other/directory/model":
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text("old")
    (tmp_path / "data/deep/file").symlink_to("../../other/file")
    (tmp_path / "data/directory").symlink_to(tmp_path / "other/directory")
    (tmp_path / "data/deep/cycle").symlink_to("..")
    (tmp_path / "data/deep/dangling").symlink_to("../../other/missing")
    return tmp_path / "data", tmp_path / "other"


# What an app may do to the file `path`.
CHANGES = {
    "overwrite": "path.write_text('new'); assert path.read_text() == 'new'",
    "append": "print('er', end='', file=open(path, 'a'), flush=True); assert path.read_text() == 'older'",
    "replace": "path.with_name('new').write_text('new'); path.with_name('new').replace(path)",
    "delete": "path.unlink()",
    "delete the directory": "shutil.rmtree(path.parent, ignore_errors=True)",
    "in another program": "os.system(f'echo new >{path}; echo new >{path.resolve()}')",
}


@pytest.mark.parametrize("has_bubblewrap", [True, False])
@pytest.mark.parametrize("is_dry", [True, False])
@pytest.mark.parametrize("change", CHANGES)
def test_an_app_changes_no_data(
    tmp_path: Path, inputs: tuple[Path, Path], change: str, is_dry: bool, has_bubblewrap: bool
) -> None:
    before = contents(*inputs)
    code = f"""
for path in map(Path, ["deep/er/model", "deep/file", "directory/model", "model"]):
    assert path.read_text() == "old"
    {CHANGES[change]}
"""
    run_app(tmp_path, code, is_dry=is_dry, has_bubblewrap=has_bubblewrap)
    assert contents(*inputs) == before


def test_large_data_are_not_copied(tmp_path: Path) -> None:
    (tmp_path / "data/images").mkdir(parents=True)
    (tmp_path / "data/large").write_text("0" * 1_000_001)
    for index in range(workspace.MAX_MIRRORED_ENTRIES + 1):
        (tmp_path / f"data/images/{index}").touch()
    before = contents(tmp_path / "data")
    run_app(tmp_path, "assert os.path.getsize('large') > 1e6; os.system('rm images/0; echo new >images/1')")
    assert (tmp_path / "output/large").is_symlink()
    assert (tmp_path / "output/images").is_symlink()
    assert contents(tmp_path / "data") == before


def test_large_data_that_cannot_be_protected_are_refused(enter: Callable[..., set[str]]) -> None:
    with pytest.raises(OSError, match="make the data read-only"):
        enter({"data/large": "0" * 1_000_001})


@pytest.mark.parametrize("has_bubblewrap", [True, False])
def test_a_restart_keeps_new_files_among_the_data(tmp_path: Path, inputs: object, has_bubblewrap: bool) -> None:
    run_app(tmp_path, "Path('deep/cache').write_text('new')", has_bubblewrap=has_bubblewrap)
    run_app(tmp_path, "assert os.listdir('deep/er') == ['model']; open('deep/cache')", has_bubblewrap=has_bubblewrap)


def test_keys_runs_and_environments_are_neither_copied_nor_linked(enter):
    foreign = "keys/worker-0.secret", "old/nodes/worker-0/log.txt", "env/pyvenv.cfg", ".git/config", ".a/CACHEDIR.TAG"
    files = {f"{directory}/{name}": "" for directory in ("app", "data") for name in foreign}
    assert enter({**files, "data/patients.csv": "", "data/signal.py": ""}) == {"app.py", "patients.csv"}


@pytest.mark.parametrize("is_sealed", [False, True])
def test_hidden_files_of_the_program_are_copied(enter, is_sealed):
    assert enter({"app/.config/scale": "2", "data/.env": ""}, is_sealed=is_sealed) == {"app.py", ".config/scale"}


def test_the_advice_for_a_large_app_works(enter, tmp_path):
    with pytest.raises(OSError, match="data.path"):
        enter({"app/images/all": "0" * 1_000_001}, data="app")
    run_app(tmp_path, "assert Path('images/all').is_symlink()", data="app/images")


def test_a_restart_keeps_what_was_written_and_takes_what_was_edited(enter):
    enter({"app/model": "initial", "app/settings": "first"})
    Path("model").write_text("trained")
    enter({"app/settings": "second"})
    assert Path("model").read_text() == "trained"
    assert Path("settings").read_text() == "second"


def test_a_received_directory_replaces_no_file_and_adds_no_module(enter, tmp_path):
    enter({"app/model": "own"})
    shutil.copytree(".", tmp_path / "received")
    planted = dict.fromkeys(["received/app.py", "received/numpy.py", "received/model"], "planted")
    assert "numpy.py" not in enter(planted, output="received")
    assert Path("app.py").read_text() == "code"
    assert Path("model").read_text() == "own"
