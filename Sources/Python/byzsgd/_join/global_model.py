"""The global model beside a script's module, which moves away from it between two exchanges."""

from __future__ import annotations

from functools import cached_property
from typing import Any

import torch

from .._model.network import Network, views
from .._model.tensors import real
from .._node.arrays import Vector


class GlobalModel:
    """The model of one exchange, which is in `vector`."""

    def __init__(self, network: Network, vector: Vector) -> None:
        self._network = network
        self._vector = vector
        # The module's own values while its change is set aside.
        self._own: list[torch.Tensor] = []

    def load(self) -> None:
        """Gives the module this model."""
        self._network.load(self._vector)

    def copy(self) -> GlobalModel:
        """The same model in this process's own memory. That of the node is valid only until the answer."""
        return GlobalModel(self._network, self._vector.copy())

    def state_dict(self) -> dict[str, Any]:
        """As `JoinedRun.global_model`."""
        common = {id(tensor): value.to(tensor) for tensor, value in zip(self._sent_tensors(), self._values)}
        state = self._network.module.state_dict(keep_vars=True)
        for name, value in state.items():
            if isinstance(value, torch.Tensor):
                state[name] = common.get(id(value), value).detach()
        return state

    def set_change_aside(self) -> None:
        """See `actions.SetChangeAside`."""
        self._own = [tensor.detach().to("cpu", copy=True) for tensor in self._sent_tensors()]
        self.load()

    def take_change_back(self) -> None:
        """See `actions.TakeChangeBack`."""
        for tensor, own, view in zip(self._sent_tensors(), map(real, self._own), views(self._vector)):
            current = real(tensor.detach())
            is_unchanged = current == view.to(own).to(current)
            current.copy_(torch.where(is_unchanged, own.to(current), current))
        self._own = []

    def _sent_tensors(self) -> list[torch.Tensor]:
        self._network.layout.follow()
        return [*self._network.trained.values(), *self._network.statistics.values()]

    @cached_property
    def _values(self) -> list[torch.Tensor]:
        """Copies with the types and devices of the module's tensors. A script must not write to the node's memory."""
        values = [torch.empty_like(tensor) for tensor in self._sent_tensors()]
        for value, view in zip(values, views(self._vector)):
            real(value).copy_(view)
        return values
