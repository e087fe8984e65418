"""Which parts of a module stay in evaluation mode while it trains."""

from __future__ import annotations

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
