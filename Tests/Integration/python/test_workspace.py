"""The working directory of an app."""

import os
import shutil
from pathlib import Path

import pytest

from byzsgd._node import workspace


@pytest.fixture
def enter(tmp_path, monkeypatch):
    """Writes files, enters the working directory of `app`, and returns the paths of the files there."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(os, "environ", {})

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


def test_keys_runs_and_environments_are_neither_copied_nor_linked(enter):
    foreign = "keys/worker-0.secret", "old/nodes/worker-0/log.txt", "env/pyvenv.cfg", ".git/config", ".a/CACHEDIR.TAG"
    files = {f"{directory}/{name}": "" for directory in ("app", "data") for name in foreign}
    assert enter({**files, "data/patients.csv": "", "data/signal.py": ""}) == {"app.py", "patients.csv"}
    assert Path("patients.csv").is_symlink()


@pytest.mark.parametrize("is_sealed", [False, True])
def test_hidden_files_of_the_program_are_copied(enter, is_sealed):
    assert enter({"app/.config/scale": "2", "data/.env": ""}, is_sealed=is_sealed) == {"app.py", ".config/scale"}


def test_the_advice_for_a_large_app_works(enter):
    with pytest.raises(OSError, match="data.path"):
        enter({"app/images/all": "0" * 1_000_001}, data="app")
    assert "images/all" in enter({}, data="app/images")
    assert Path("images").is_symlink()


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
