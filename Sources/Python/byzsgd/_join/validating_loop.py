"""The loop of a script that is started only to validate one model, as `byzsgd evaluate` does."""

from __future__ import annotations

import dataclasses
import os
from collections.abc import Callable
from typing import Any, NoReturn

import torch
from torch.nn.modules.module import register_module_forward_pre_hook

from .._model.network import Network, copies
from .._node.messages import GradientAnswer, GradientRequest
from .._worker.runtime import Runtime
from . import testing
from .loop import Loop


class ValidatingLoop(Loop):
    """Lets the script run as in a new run until its first step, validates the request's model there, and ends it.

    A worker validates only inside of `run.step`, so before then the script may lack what `validate` uses.
    """

    def __init__(
        self, network: Network, request: GradientRequest, epochs: int | None, validate: Callable[[], Any]
    ) -> None:
        # A new runtime restores the local layers.
        Runtime(network, request)
        self._local = copies(network.local)
        self._request = request
        self._function = validate
        first = dataclasses.replace(request, step=0, is_final=False, state=None, measures_length=True)
        super().__init__(network, first, iter(()), epochs, None)

    def step(self, loss: Any) -> NoReturn:
        self.leave()

    def leave(self) -> NoReturn:
        network = self.runtime.network
        network.load(self._request.parameters)
        with network.using(self._local):
            validation = self._measure(network)
        self._bridge.answer_gradient(self._request, GradientAnswer(loss=None, validation=validation))
        # The rest of the script would replace the files that it has saved in the run.
        os._exit(0)

    def _measure(self, network: Network) -> dict[str, Any]:
        called: dict[int, torch.nn.Module] = {}
        with register_module_forward_pre_hook(lambda module, _: called.update({id(module): module})):
            result = testing.validate(network, self._function, self._request.worker.seed)
        stale = [module for module in called.values() if testing.is_copy(module, network.module)]
        if id(network.module) in called or not stale:
            return result
        # The function uses only a copy that the loop would have updated, such as a moving average.
        for module in stale:
            module.load_state_dict(network.module.state_dict())
            module.eval()
        return testing.validate(network, self._function, self._request.worker.seed)
