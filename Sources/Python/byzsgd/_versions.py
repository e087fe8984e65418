"""The libraries of which this package uses more than the public interface, and the versions that it is tested with.

pyproject.toml has the same bounds. `scripts/test integrations --bounds` tests the ends that the other tiers do not.
"""

from __future__ import annotations

import re
from types import ModuleType
from typing import NamedTuple

from ._errors import ProgramError, warn


class Support(NamedTuple):
    """A range of (major, minor) versions with both ends, and what the library has no public way to do."""

    oldest: tuple[int, int]
    newest: tuple[int, int]
    reason: str

    def requirement(self, name: str) -> str:
        """The range as pip takes it."""
        return f"{name}>={self.oldest[0]}.{self.oldest[1]},<{self.newest[0]}.{self.newest[1] + 1}"


SUPPORTED = {
    "torch": Support((1, 13), (2, 16), "seed its generator with more than 32 bits, or to notice that a tensor changed"),
    "lightning": Support((2, 4), (2, 6), "replace a trainer's loader, or to set its counters"),
    "keras": Support((3, 8), (3, 16), "set the first epoch from a callback, or to list nested layers"),
    "flwr": Support((1, 21), (1, 42), "make messages outside of its own runtime, or to save a context's state"),
}


def check_version(library: ModuleType) -> None:
    """Rejects a version that is too old. A newer one usually works, so the run only warns of it."""
    name = library.__name__
    support = SUPPORTED[name.removeprefix("pytorch_")]
    version = tuple(map(int, re.findall(r"\d+", library.__version__)[:2]))
    remedy = f"pip install '{support.requirement(name)}'"
    if version < support.oldest:
        raise ProgramError(f"{name} {library.__version__} is too old for ByzSGD: {remedy}")
    if version > support.newest:
        warn(
            f"{name} {library.__version__} is newer than ByzSGD was tested with. It has no public way to "
            f"{support.reason}, so ByzSGD depends on its internals. To be safe: {remedy}"
        )
