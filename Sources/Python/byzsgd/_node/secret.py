"""Random numbers that other nodes cannot derive.

All nodes know the run's seed. A server that can repeat a worker's noise subtracts it, and sees the examples.
"""

from __future__ import annotations

import contextlib
import functools
import hashlib
import os
import random
import secrets

import numpy as np

from .._errors import ProgramError
from .._files import open_within

SECRET_BYTES = 32


@functools.cache
def site_secret(directory: str | None) -> int:
    """The secret in a worker's state directory, which the first call makes; without one, that of this process."""
    if directory is None:
        return secrets.randbits(8 * SECRET_BYTES)
    path = os.path.join(directory, "secret")
    if not os.path.lexists(path):
        # The ranks of a worker start together, and the link lets only one of them win.
        new = f"{path}.{os.getpid()}"
        with open(new, "xb", opener=lambda name, flags: os.open(name, flags, 0o600)) as file:
            file.write(secrets.token_bytes(SECRET_BYTES))
            file.flush()
            os.fsync(file.fileno())
        with contextlib.suppress(FileExistsError):
            os.link(new, path)
        os.unlink(new)
    with open_within(directory, "secret", limit=SECRET_BYTES) as file:
        secret = file.read()
    if len(secret) != SECRET_BYTES:
        raise ProgramError(f"{path} is damaged: remove it, and the worker makes a new secret")
    return int.from_bytes(secret, "little")


def expanded(key: object, words: int) -> np.ndarray[tuple[int], np.dtype[np.uint32]]:
    """So many 32-bit numbers, which reveal nothing about `key`: numbers and texts in tuples."""
    return np.frombuffer(hashlib.shake_256(repr(key).encode()).digest(4 * words), np.uint32)


def fill_generators(key: object) -> None:
    """Fills the whole state of the global generators of Python and NumPy."""
    random.seed(expanded((key, "python"), 624).tobytes())
    np.random.seed(expanded((key, "numpy"), 624))


def seed_generators(seed: int) -> int:
    """Seeds the global generators of Python and NumPy, and returns the seed."""
    random.seed(seed)
    np.random.seed(seed % 2**32)
    return seed
