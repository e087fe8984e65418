"""Computes the gradient of each example on its own (per-sample gradients).

The module and the loss never get two different examples in one batch. So no example can change the gradient of another,
whatever the layers, the loss's reduction and the weights are.
"""

from __future__ import annotations

from typing import Any

import torch

from .._model.network import Network
from .._model.tensors import each_tensor
from .._node.messages import Poison
from .isolation import ModuleState, TolerantLosses


class ExampleLoss(torch.nn.Module):
    """The loss of one example, as a function of the parameters.

    Args:
        network: The user's module and loss.
        poison: How an attacker changes the targets.
        copies: How often the example is in the batch. Programs that call `squeeze` fail on a batch of one.
    """

    def __init__(self, network: Network, poison: Poison | None, copies: int) -> None:
        super().__init__()
        self.module = network.module
        self.network = network
        self.poison = poison
        self.copies = copies
        # Local layers decide later gradients, so they are private, too.
        self.private = {name: tensor for name, tensor in self.named_parameters() if tensor.requires_grad}

    def forward(self, batch: Any) -> torch.Tensor:
        with TolerantLosses():
            _, _, loss, _ = self.network.apply(batch, self.poison)
        return loss.reshape(())

    def gradient(self, batch: Any, state: ModuleState) -> list[torch.Tensor]:
        """Like `gradients`, for a batch with `copies` of one example. This works with any module."""
        try:
            self.network.forget_gradients()
            self(batch).backward()
        finally:
            state.restore()
        found = [torch.zeros_like(each) if each.grad is None else each.grad for each in self.private.values()]
        return [each.to_dense()[None] for each in found]

    def gradients(self, batch: Any, state: ModuleState, randomness: str = "different") -> list[torch.Tensor]:
        """For each private parameter, the gradients of all examples of a batch, of shape (examples, ...).

        `torch.func.vmap` computes them together. It fails on modules that branch on values, or use checkpointing.
        """

        def loss(parameters: dict[str, torch.Tensor], example: Any) -> torch.Tensor:
            alone = each_tensor(example, lambda tensor: torch.stack([tensor] * self.copies))
            return torch.func.functional_call(self, parameters, (alone,))

        parameters = {name: tensor.detach() for name, tensor in self.private.items()}
        try:
            with torch.no_grad():
                found = torch.func.vmap(torch.func.grad(loss), (None, 0), randomness=randomness)(parameters, batch)
        finally:
            state.restore()
        return list(found.values())
