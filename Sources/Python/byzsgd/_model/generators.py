"""The global generators of Python, NumPy and PyTorch."""

from __future__ import annotations

import contextlib
import random
import secrets
from collections.abc import Callable, Iterator
from typing import Any

import numpy as np
import torch

from .._errors import ProgramError
from .._node.messages import GradientRequest
from .._node.secret import expanded, fill_generators, seed_generators
from .._versions import SUPPORTED

HAS_GPU = any(
    getattr(part, "is_available", bool)()
    for part in (torch.cuda, getattr(torch.backends, "mps", None), getattr(torch, "xpu", None))
)

# The number of 32-bit words in the state of a Mersenne Twister, which PyTorch and NumPy both use.
TWISTER_WORDS = 624


def seed_all(seed: int) -> None:
    """Seeds all generators. Their output is predictable, since PyTorch and NumPy use 32 bits of the seed."""
    seed_generators(seed)
    seed_torch(seed)


def seed_torch(seed: int) -> None:
    # Without a GPU, `torch.manual_seed` formats the stack each time, in case CUDA starts later. That takes as long as a
    # small layer.
    (torch.manual_seed if HAS_GPU else torch.default_generator.manual_seed)(seed)


def seeded(seed: int, function: Callable[..., Any], *arguments: Any) -> Any:
    """Calls a function after seeding all generators.

    So a random split is the same on all nodes, and for training and test.
    """
    seed_all(seed)
    return function(*arguments)


def fill_all(key: object) -> None:
    """Fills the whole state of all generators, so that their numbers cannot be repeated without `key`."""
    fill_generators(key)
    fill_torch(key)


def fill_torch(key: object, generator: torch.Generator = torch.default_generator) -> None:
    # The generators of GPUs have no more state than these 64 bits.
    seed = int(expanded((key, "seed"), 2).view(np.uint64)[0])
    (seed_torch if generator is torch.default_generator else generator.manual_seed)(seed)
    if generator.device.type != "cpu":
        return
    # PyTorch has no public way to set the words, and does not document its state. They are found by their values,
    # which follow from the seed by the published algorithm.
    twister = np.random.RandomState(seed % 2**32).get_state(legacy=False)
    seeded_words = twister["state"]["key"].astype(np.uint64).tobytes()
    secret_words = expanded((key, "torch"), TWISTER_WORDS).astype(np.uint64).tobytes()
    state = bytearray(generator.get_state().numpy())
    if state.count(seeded_words) != 1:
        raise ProgramError(
            f"the generator of PyTorch {torch.__version__} has an unknown state, so other nodes could repeat this "
            f"site's random numbers: pip install '{SUPPORTED['torch'].requirement('torch')}'"
        )
    generator.set_state(torch.frombuffer(state.replace(seeded_words, secret_words), dtype=torch.uint8))


def snapshot() -> list[Any]:
    """The state of all generators, for `restore` and for a file."""
    name, words, *rest = np.random.get_state()
    gpu = torch.cuda.get_rng_state() if torch.cuda.is_initialized() else None
    return [random.getstate(), (name, np.asarray(words).tolist(), *rest), torch.get_rng_state(), gpu]


def restore(state: list[Any]) -> None:
    """Sets all generators to a `snapshot`."""
    random.setstate(state[0])
    np.random.set_state(state[1])
    torch.set_rng_state(state[2])
    if state[3] is not None and torch.cuda.is_available():
        torch.cuda.set_rng_state(state[3])


@contextlib.contextmanager
def preserved() -> Iterator[None]:
    """Afterwards, all generators are as they were before."""
    state = snapshot()
    try:
        yield
    finally:
        restore(state)


class Generators:
    """Decides what a worker draws.

    In a reproducible run, that follows from the run's seed. Otherwise it follows from the site's secret until the
    training begins, so that a split is the same after a restart. From then on it never repeats: equal noise at two
    models would cancel out.
    """

    def __init__(self, request: GradientRequest) -> None:
        self.is_reproducible = request.reproducible
        self.key = request.site_seed(), request.worker.index, request.draw
        self._is_training = False
        # The seed that PyTorch reports unless the program has set its own; None before the first fill.
        self._seed: int | None = None

    def join(self) -> None:
        """Gives a script its own numbers. In a reproducible run, worker-0 keeps those of the script alone."""
        if not self.is_reproducible or self.key[1:] != (0, 0):
            self._fill(self.key)

    def begin_training(self) -> None:
        """Call it before anything is drawn for a step. It undoes a seed that the script has set, which all can read."""
        if not self.is_reproducible and (not self._is_training or self._has_own_seed):
            self._fill(secrets.randbits(256))
        self._is_training = True

    def begin_batch(self, seed: int) -> None:
        """In a reproducible run, lets `seed` determine what is drawn for a batch."""
        if self.is_reproducible:
            seed_all(seed)
        elif self._has_own_seed or self._seed is None:
            # Making a model or loading data sets the run's seed.
            self._fill(secrets.randbits(256))

    @property
    def _has_own_seed(self) -> bool:
        return self._seed is not None and torch.initial_seed() != self._seed

    def _fill(self, key: object) -> None:
        fill_all(key)
        self._seed = torch.initial_seed()
