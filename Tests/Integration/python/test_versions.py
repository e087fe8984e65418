"""Libraries outside of the versions that the package is tested with."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from byzsgd import ProgramError, _errors
from byzsgd._versions import SUPPORTED, check_version


@pytest.mark.parametrize("name", SUPPORTED)
def test_pip_installs_a_supported_version(name):
    assert f'"{SUPPORTED[name].requirement(name)}"' in (Path(__file__).parents[3] / "pyproject.toml").read_text()


def test_an_older_version_is_refused():
    with pytest.raises(ProgramError, match="1.9.5 is too old .* 'pytorch_lightning>=2"):
        check_version(SimpleNamespace(__name__="pytorch_lightning", __version__="1.9.5"))


@pytest.mark.parametrize("version, count", [("1.13.0a0", 0), ("2.16.1+cpu", 0), ("2.100.0", 1)])
def test_a_newer_version_gets_a_warning(monkeypatch, version, count):
    monkeypatch.setattr(_errors, "warnings", [])
    check_version(SimpleNamespace(__name__="torch", __version__=version))
    assert len(_errors.warnings) == count
