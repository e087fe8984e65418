"""The random numbers of an app's client."""

from __future__ import annotations

import contextlib
import importlib
import io
import random
import secrets
import sys
from collections.abc import Iterator
from typing import Any

import numpy as np
from numpy.random.mtrand import get_bit_generator, set_bit_generator

from .._node.bridge import Bridge
from .._node.secret import expanded


class ClientGenerators:
    """Seeds the global generators of Python, NumPy and PyTorch, except for those that the app has seeded itself.

    While the client is loaded, they follow from `key`. So a script that draws its examples gets others at each site,
    but the same ones after a restart. From the first round on they never repeat, since equal noise would cancel out.
    """

    def __init__(self, key: object) -> None:
        self._key = key
        self._is_training = False
        self._noise_draws = 0
        self._torch_seed: int | None = None
        # Unlike the others, Python's generator cannot tell its seed.
        self._has_seeded_python = False
        vars(random)["seed"] = self._noting_seed(random.seed)
        self._seed_python()
        self._seed_numpy()
        Bridge.open().seed_torch = self._seed_torch
        for package in "client", "clientapp":
            with contextlib.suppress(AttributeError, ImportError):
                self._hide_noise(importlib.import_module(f"flwr.{package}.mod").LocalDpMod)

    def begin_training(self, key: object) -> None:
        """Only the first call has an effect. `key` is None unless the run is reproducible."""
        if self._is_training:
            return
        self._is_training = True
        self._key = key or secrets.randbits(256)
        if not self._has_seeded_python:
            self._seed_python()
        if get_bit_generator().seed_seq is self._numpy_seed:
            self._seed_numpy()
        if "torch" in sys.modules and not self._has_seeded_torch:
            self._seed_torch(sys.modules["torch"])

    @property
    def adds_noise(self) -> bool:
        """Whether the client uses a library for differential privacy."""
        return self._noise_draws > 0 or any(name in sys.modules for name in ("opacus", "tensorflow_privacy"))

    @property
    def _has_seeded_torch(self) -> bool:
        return sys.modules["torch"].initial_seed() != self._torch_seed

    def _words(self, *purpose: object) -> Any:
        return expanded((self._key, *purpose), 624)

    def _seed_python(self) -> None:
        random.seed(self._words("python").tobytes())
        self._has_seeded_python = False

    def _noting_seed(self, original: Any) -> Any:
        def seed(*arguments: Any, **options: Any) -> None:
            self._has_seeded_python = True
            original(*arguments, **options)

        # By this name, pickle finds it.
        seed.__module__ = "random"
        seed.__qualname__ = "seed"
        return seed

    def _seed_numpy(self) -> None:
        self._numpy_seed = np.random.SeedSequence(self._words("numpy"))
        set_bit_generator(np.random.MT19937(self._numpy_seed))

    def _seed_torch(self, torch: Any) -> None:
        from .._model.generators import fill_torch

        fill_torch(self._key)
        self._torch_seed = torch.initial_seed()

    def _hide_noise(self, mod: Any) -> None:
        """`LocalDpMod` draws from NumPy's generator after the client's work. Servers can read the app's seed for it."""
        original = mod.__call__

        def call(instance: Any, message: Any, context: Any, call_next: Any) -> Any:
            def call_client(*arguments: Any) -> Any:
                reply = call_next(*arguments)
                stack.enter_context(self._secret_numpy())
                return reply

            with contextlib.ExitStack() as stack:
                return original(instance, message, context, call_client)

        mod.__call__ = call

    @contextlib.contextmanager
    def _secret_numpy(self) -> Iterator[None]:
        generator = get_bit_generator()
        state = np.random.get_state(legacy=False)
        self._noise_draws += 1
        set_bit_generator(np.random.MT19937(self._words("noise", self._noise_draws)))
        try:
            yield
        finally:
            set_bit_generator(generator)
            np.random.set_state(state)


# The modules and names of the global generators.
GENERATORS = ("random", "_inst"), ("numpy.random.mtrand", "_rand"), ("torch", "default_generator")


def pickled_without_generators(value: object) -> bytes:
    """Pickles as Ray does, but refers to global generators by name.

    After `from numpy.random import normal`, a copy would keep the server's state, from which any node can derive noise.
    """
    import cloudpickle

    modules = [(sys.modules[module], name) for module, name in GENERATORS if module in sys.modules]
    places = {id(getattr(*place)): place for place in modules}

    class Pickler(cloudpickle.CloudPickler):
        def reducer_override(self, part: object) -> Any:
            return (getattr, places[id(part)]) if id(part) in places else super().reducer_override(part)

    Pickler(file := io.BytesIO()).dump(value)
    return file.getvalue()
