"""Keeps an app's client apart from its server, which has another process in Flower.

A second process would load PyTorch or TensorFlow again. So both share the installed libraries, but each has its own
instances of the app's modules, random generators, arguments, environment variables and current directory.
"""

from __future__ import annotations

import contextlib
import io
import multiprocessing
import os
import random
import secrets
import sys
from collections.abc import Iterator
from types import ModuleType
from typing import Any

import numpy as np

from .._errors import warn
from .._node.bridge import Bridge
from .._node.secret import expanded, fill_generators
from .settings import Settings


class Environment:
    """The arguments, module path, environment variables and current directory that the process has now."""

    def __init__(self) -> None:
        self._arguments = list(sys.argv)
        self._path = list(sys.path)
        self._variables = dict(os.environ)
        self._directory = os.getcwd()

    def restore(self) -> None:
        sys.argv[:] = self._arguments
        sys.path[:] = self._path
        for name in os.environ.keys() - self._variables.keys():
            del os.environ[name]
        os.environ.update(self._variables.items() - os.environ.items())
        os.chdir(self._directory)


class ClientGlobals:
    """The client's part of the process. Create it before any code of the app runs.

    Until `seed_libraries` is called, the client's random numbers follow from the site's secret, or without one from the
    run's seed. So a script that draws its examples gets others at each site, but the same ones after a restart.
    """

    def __init__(self, settings: Settings) -> None:
        self._prefixes = f"{settings.directory}/", f"{os.path.realpath(settings.directory)}/"
        self._key = settings.secret or Bridge.open().seed, settings.random_stream
        self._is_active = False
        # NumPy takes the seed of an unseeded generator from there.
        vars(np.random.bit_generator)["randbits"] = self._entropy
        # A process permits only one call, but both sides may import the module that makes it.
        set_start_method = multiprocessing.set_start_method
        multiprocessing.set_start_method = lambda method, force=False: set_start_method(method, force=True)
        self._libraries = set(sys.modules)
        # These belong to the side that does not run at the moment.
        self._modules = {"__main__": sys.modules["__main__"]}
        self.environment = Environment()

    @contextlib.contextmanager
    def active(self) -> Iterator[None]:
        if "torch" in sys.modules:
            # This fails if the server has called it, or has computed in parallel.
            vars(sys.modules["torch"])["set_num_interop_threads"] = lambda _: None
        with preserved_generators():
            seed_libraries(self._key)
            self._swap()
            try:
                yield
            finally:
                self._swap()

    @property
    def files(self) -> list[str]:
        """The app's modules that the client has imported. Ask while it is not active."""
        paths = (vars(module).get("__file__") or "" for module in self._modules.values())
        return sorted(path for path in paths if path.startswith(self._prefixes) and path.endswith(".py"))

    def _entropy(self, bits: int) -> int:
        frame = sys._getframe(1)
        if not self._is_active and frame.f_code.co_filename.startswith(self._prefixes):
            warn(
                f"the app's server makes a generator without a seed ({os.path.basename(frame.f_code.co_filename)}, "
                f"line {frame.f_lineno}), so it draws other numbers at each site: give it a seed if it splits data or "
                "decides anything for all clients"
            )
        return secrets.randbits(bits)

    def _swap(self) -> None:
        self._is_active = not self._is_active
        new = set(sys.modules) - self._libraries
        own = {name for name in new if self._is_of_app(sys.modules[name])}
        self._libraries |= new - own
        modules = {name: sys.modules.pop(name) for name in own | {"__main__"}}
        sys.modules.update(self._modules)
        self._modules = modules
        current = Environment()
        self.environment.restore()
        self.environment = current

    def _is_of_app(self, module: ModuleType) -> bool:
        # Lazy modules of libraries would load themselves at any ordinary access.
        spec = vars(module).get("__spec__") if type(module) is ModuleType else None
        if spec is None:
            return False
        # A directory without __init__.py has no origin.
        paths = [spec.origin] if spec.has_location else spec.submodule_search_locations or []
        return any(os.path.abspath(path).startswith(self._prefixes) for path in paths)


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
    # Otherwise cloudpickle recognises the script's classes, and overwrites their methods instead of copying them.
    cloudpickle.cloudpickle._DYNAMIC_CLASS_TRACKER_BY_ID.clear()
    return file.getvalue()


@contextlib.contextmanager
def preserved_generators() -> Iterator[None]:
    """Afterwards, the global generators of Python, NumPy and PyTorch are as they were before."""
    bridge = Bridge.open()
    seed_torch = bridge.seed_torch
    with contextlib.ExitStack() as stack:
        stack.callback(setattr, bridge, "seed_torch", seed_torch)
        if "torch" in sys.modules:
            from .._model.generators import preserved

            stack.enter_context(preserved())
        else:
            stack.callback(random.setstate, random.getstate())
            stack.callback(np.random.set_state, np.random.get_state())
            stack.callback(lambda: "torch" in sys.modules and seed_torch(sys.modules["torch"]))
        yield


def seed_libraries(key: object) -> None:
    """Lets `key` determine the global generators of all libraries that are loaded, and of PyTorch once it is."""
    Bridge.open().seed_torch = lambda _: seed_late_torch(key)
    # These two take only a short seed, and set other generators from it, so they come first.
    short_seed = int(expanded((key, "short"), 1)[0] >> 1)
    if "keras" in sys.modules:
        sys.modules["keras"].utils.set_random_seed(short_seed)
    elif "tensorflow" in sys.modules:
        sys.modules["tensorflow"].random.set_seed(short_seed)
    if "torch" not in sys.modules:
        fill_generators(key)
        return
    from .._model.generators import fill_all

    fill_all(key)


def seed_late_torch(key: object) -> None:
    """The app may have seeded the other generators before it imports PyTorch."""
    python_state = random.getstate()
    numpy_state = np.random.get_state()
    seed_libraries((key, "import"))
    random.setstate(python_state)
    np.random.set_state(numpy_state)
