"""Keeps a run from spending more privacy than a script with Opacus has planned."""

from __future__ import annotations

from typing import Any

from .._data.streams import is_instance
from .._errors import ProgramError
from .._model.network import Network
from .._node.messages import GradientRequest


def check_budget(network: Network, request: GradientRequest, steps_alone: int, batches: Any) -> None:
    """Rejects a script with Opacus that takes fewer steps alone than the run has.

    Args:
        network: The script's model.
        request: Any request of the run.
        steps_alone: The steps of the script's optimizer without a run.
        batches: What the script has passed to `run.loader`; None if an epoch is not a pass over such batches.
    """
    if steps_alone >= request.steps or request.measures_length or not uses_opacus(network, batches):
        return
    max_steps = steps_alone // request.full_local_steps
    shorter = f"at most {max_steps}" if max_steps else f"at most {steps_alone}, with training.local_steps: 1"
    if batches is None:
        longer = (
            "plan Opacus and the loop for run.steps steps. An epoch of several steps must be one whole loop over "
            "run.loader(loader)"
        )
    else:
        longer = "give Opacus and run.epochs math.ceil(run.steps / len(loader)) epochs, before run.loader"
    raise ProgramError(
        f"the script uses Opacus, and takes {steps_alone} steps in its epochs at this site. The run has "
        f"{request.steps}, which would spend more privacy than the script plans. Set training.steps to {shorter}, or "
        f"{longer}"
    )


def uses_opacus(network: Network, batches: Any) -> bool:
    if is_instance(batches, "opacus.data_loader", "DPDataLoader"):
        return True
    # Opacus's modules give parameters the first attribute, and its optimizers the second.
    return any(hasattr(each, "grad_sample") or hasattr(each, "summed_grad") for each in network.trained.values())
