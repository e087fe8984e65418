"""Calls the function with which a script evaluates its model."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import torch
from torch.nn.modules.module import register_module_forward_pre_hook

from .._errors import ProgramError, annotate, warn
from .._model import generators
from .._model.frozen import samples
from .._model.loss_sample import LossObserver
from .._model.network import Network
from .._node.metrics import by_name
from .._node.sample import validation


def measure(network: Network, test: Callable[[], Any] | None, seed: int) -> dict[str, Any]:
    """Calls a script's `test`, and returns the result for the node."""
    values = evaluate(network, test, seed)
    # The same function may serve as `validate`.
    measured = validation(**values)
    measured.pop("sample", None)
    return measured


def validate(network: Network, function: Callable[[], Any] | None, seed: int) -> dict[str, Any]:
    """As `measure`, with the sample: the one that the function reports, or else the one that its loss gets."""
    with LossObserver() as observer:
        values = evaluate(network, function, seed)
    measured = validation(**values)
    return measured if "sample" in measured else observer.added_to(measured)


def evaluate(network: Network, test: Callable[[], Any] | None, seed: int) -> dict[str, Any]:
    """Calls a script's function that evaluates its module, and returns its results by name.

    The training continues with the same state of the module, and with the same random numbers.
    """
    with generators.preserved(), network.evaluating():
        result = generators.seeded(seed, test) if test else None
    if test and result is None:
        warn("the function that evaluates the model returns None: return the loss, (loss, accuracy) or a dictionary")
    return by_name(result)


class ServerTest:
    """A script's `test` at a server.

    A server does not run the script's loop. So a copy of the model that the loop updates, such as a moving average,
    keeps its initial weights there. If `test` uses only such a copy, the copy gets the global model.
    """

    def __init__(self, network: Network, test: Callable[[], Any] | None, seed: int) -> None:
        self._network = network
        self._test = test
        self._seed = seed
        self._initial = self._fingerprints()
        # Each copy with its original. None until a model that differs from the initial one has been tested.
        self._copies: list[tuple[torch.nn.Module, torch.nn.Module]] | None = None

    def measure(self, has_sample: bool) -> dict[str, Any]:
        """Tests the network's current model, and returns the result for the node. A site needs its sample."""
        if self._copies is None and self._fingerprints() != self._initial:
            return self._measure_and_find_copies(has_sample)
        for copy, original in self._copies or ():
            copy.load_state_dict(original.state_dict())
            copy.eval()
        return self._call(has_sample)

    def _call(self, has_sample: bool) -> dict[str, Any]:
        try:
            return (validate if has_sample else measure)(self._network, self._test, self._seed)
        except NameError as error:
            annotate(
                error,
                "Servers run the script only until byzsgd.join, so define what test= uses before that. It cannot use "
                "the run that join returns: save files in the loop, or get the best model with byzsgd export --best",
            )
            raise

    def _fingerprints(self) -> set[tuple[float, ...]]:
        found = (tuple(samples(tensor)) for tensor in self._network.trained.values())
        # Constants, such as the ones of a normalisation, occur in any module.
        return {each for each in found if len(set(each)) > 1}

    def _measure_and_find_copies(self, has_sample: bool) -> dict[str, Any]:
        called: dict[int, torch.nn.Module] = {}
        used: set[tuple[float, ...]] = set()

        def record(module: torch.nn.Module, _: Any) -> None:
            if id(module) not in called:
                called[id(module)] = module
                used.update(tuple(samples(tensor)) for tensor in module.parameters(recurse=False))

        current = self._fingerprints()
        with register_module_forward_pre_hook(record):
            result = self._call(has_sample)
        self._copies = []
        if not used & (self._initial - current):
            return result
        remedy = "To measure a moving average, pass the function as validate=, which workers call"
        if used & (current - self._initial):
            warn(f"test= also uses a copy of the model, which keeps its initial weights at servers. {remedy}")
            return result
        whole = self._network.module
        originals = whole.children() if isinstance(whole, (torch.nn.ModuleList, torch.nn.ModuleDict)) else [whole]
        own = set(map(id, whole.modules()))
        others = [module for identity, module in called.items() if identity not in own]
        self._copies = [(each, original) for original in originals for each in others if is_copy(each, original)]
        if not self._copies or len({id(copy) for copy, _ in self._copies}) < len(self._copies):
            raise ProgramError(
                f"test= uses weights that only the script's loop updates, which servers do not run: test the model "
                f"that has joined. {remedy}"
            )
        warn(f"test= uses a copy of the model that only workers update, so servers test the global model. {remedy}")
        return self.measure(has_sample)


def is_copy(module: torch.nn.Module, original: torch.nn.Module) -> bool:
    def shapes(each: torch.nn.Module) -> dict[str, torch.Size]:
        return {name: tensor.shape for name, tensor in each.named_parameters()}

    return type(module) is type(original) and shapes(module) == shapes(original)
