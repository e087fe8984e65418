"""The modes of a module: which parts stay in evaluation mode while it trains, and an evaluation without a trace."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

import torch


def parts_kept_in_evaluation(module: torch.nn.Module) -> set[str]:
    """The names of the frozen parts that are in evaluation mode now.

    A part is frozen if it has parameters and none of them requires a gradient, and so is all that it contains. The mode
    of other parts says nothing, since libraries return a pretrained model in evaluation mode as a whole. But if no
    trained part is in that mode, the program has chosen each mode itself, also that of a dropout layer between frozen
    ones.
    """
    parts = {name: part for name, part in module.named_modules() if not part.training}
    if not any(map(is_trained, parts.values())):
        return set(parts)
    frozen = [part for part in module.modules() if list(part.parameters()) and not is_trained(part)]
    within_frozen = {id(inner) for part in frozen for inner in part.modules()}
    return {name for name, part in parts.items() if id(part) in within_frozen}


def is_trained(part: torch.nn.Module) -> bool:
    return any(parameter.requires_grad for parameter in part.parameters())


@contextlib.contextmanager
def evaluating(module: torch.nn.Module, constants: list[torch.Tensor]) -> Iterator[None]:
    """Puts a module into evaluation mode. Afterwards, its modes, buffers, attributes and gradients are as before.

    The caller restores the parameters, and checks the `constants`, which may be too large to copy.
    """
    modes = [(part, part.training) for part in module.modules()]
    gradients = [(tensor, tensor.grad) for tensor in module.parameters()]
    saved = [(values, dict(values)) for part, _ in modes for values in (vars(part), part._buffers)]
    # The evaluation works on copies. Tied tensors stay tied.
    copies = {id(tensor): tensor for tensor in (*constants, *module.parameters())}
    for values, before in saved:
        for name, value in before.items():
            if torch.is_tensor(value):
                values[name] = copies[id(value)] if id(value) in copies else copies.setdefault(id(value), value.clone())
    for tensor, _ in gradients:
        tensor.grad = None
    module.eval()
    try:
        yield
    finally:
        # A layer may do more than set a flag, such as take an adapter out of its weight. Parents come first.
        for part, mode in modes:
            if part.training != mode:
                part.train(mode)
        for values, before in saved:
            # Libraries wrap `forward` once, and remember that elsewhere.
            for name in [name for name, value in values.items() if name not in before and not callable(value)]:
                del values[name]
            values.update(before)
        for tensor, gradient in gradients:
            tensor.grad = gradient
