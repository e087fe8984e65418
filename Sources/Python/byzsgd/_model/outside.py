"""Finds trainable tensors outside of the model, which no other node would get."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

import torch

from .._errors import ProgramError
from .tensors import outline


def tensors_outside(module: torch.nn.Module, loss: Any) -> list[torch.Tensor]:
    """The tensors that get a gradient from `loss`, and that `module` lacks."""
    own = set(map(id, module.parameters()))
    seen: set[Any] = {getattr(loss, "grad_fn", None)} - {None}
    pending = list(seen)
    while pending:
        inputs = {node for node, _ in pending.pop().next_functions if node} - seen
        seen |= inputs
        pending += inputs
    leaves = [getattr(node, "variable", None) for node in seen]
    return [leaf for leaf in leaves if leaf is not None and id(leaf) not in own]


def check_loss(module: torch.nn.Module, loss: torch.Tensor) -> None:
    """For `byzsgd.train`, which trains only the module. Other tensors than parameters may be inputs."""
    if outside := [each for each in tensors_outside(module, loss) if isinstance(each, torch.nn.Parameter)]:
        raise ProgramError(
            f"the loss depends on the parameters {outline(outside)} outside of the model, which nothing would train. "
            "Make their module a layer of the model, and return what the loss needs from forward. If they should stay "
            "as they are, call requires_grad_(False) on their module"
        )


def check_trained(module: torch.nn.Module, trained: Iterable[torch.Tensor]) -> None:
    """For a script, which is known to train these tensors."""
    own = set(map(id, module.parameters()))
    if outside := [tensor for tensor in trained if id(tensor) not in own]:
        raise ProgramError(
            f"the optimizer trains the tensors {outline(outside)}, which are not part of the model, so each site would "
            "have its own. Make them parameters of a module, and pass all modules, as in byzsgd.join([model, head]). "
            "If each site should have its own, add local=head. If they are copies of the model's weights, as for mixed "
            "precision, let the optimizer train the model itself"
        )
