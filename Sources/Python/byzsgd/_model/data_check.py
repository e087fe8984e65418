"""Measures a sample of a site's training data. Its node rounds the results, and all sites compare them."""

from __future__ import annotations

import math
import time
from collections.abc import Mapping
from typing import Any

import numpy as np
import torch
from torch.utils.data import SubsetRandomSampler

from .._errors import log
from .._node.messages import GradientRequest
from . import generators
from .calls import Caller
from .evaluation import CLASSES, Comparison, classified_by
from .examples import Examples
from .network import Network
from .tensors import tensors_in

# An input with more dimensions than a table has a size for each index of its second one, if that is at most this long.
MAX_CHANNELS = 4
# As `maxClasses` of the node.
MAX_CLASSES = 20_000


def measure_data(network: Network, caller: Caller, examples: Examples, request: GradientRequest) -> dict[str, Any]:
    """The answer to `request.data_check`, at the request's model. It changes nothing, and no failure stops the run.

    Returns:
        `squares`, the mean square of each input column or channel, and `losses`, a list for each class with the
        cross-entropy of each of its examples. Either may be empty.
    """
    task = request.data_check or {}
    device = next(iter(network.trained.values())).device
    squares: list[torch.Tensor] = []
    losses: list[list[float]] = []
    wants_losses = task["losses"] and caller.has_loss
    # The node ends a program that exceeds its limit, and the step's gradient needs time, too.
    deadline = time.monotonic() + (request.limit_milliseconds or math.inf) / 4000
    try:
        with generators.preserved(), torch.no_grad(), network.evaluating():
            generators.seed_all(0)
            for rows in sample_of(examples, task["examples"], request.full_batch):
                batch, used = examples.at(rows, replaces=True)
                inputs, target = caller.split(batch, device)
                squares.append(squares_of(inputs, len(used)))
                wants_losses = wants_losses and add_losses(caller, inputs, target, len(used), losses)
                if time.monotonic() > deadline:
                    break
    except Exception as error:
        # For example, a loss may need what the model returns only while it trains.
        log(f"this site's data are not fully compared with those of the others: {type(error).__name__}: {error}")
        losses = []
    finally:
        network.load(request.parameters)
    # Sequences may have another length in each batch.
    has_columns = len({each.shape[1] for each in squares}) == 1
    means = torch.cat(squares).nanmean(0).nan_to_num(0, posinf=1e300) if has_columns else torch.zeros(0)
    # Public examples are for sites that lack most classes, which alone would look like other units.
    public = measure_data(network, caller, examples.public, request)["squares"] if examples.public else []
    if len(public) == len(means):
        means = (means + torch.tensor(public)) / 2
    return {"squares": means.tolist(), "losses": losses}


def sample_of(examples: Examples, count: int, batch: int) -> list[Any]:
    """Random rows, in batches of less than twice the size `batch`."""
    sampler = examples.loader.sampler if examples.loader else None
    rows = np.asarray(sampler.indices) if isinstance(sampler, SubsetRandomSampler) else np.arange(len(examples))
    chosen = np.random.default_rng(0).choice(rows, min(count, len(rows)), replace=False)
    return list(np.array_split(chosen, max(1, len(chosen) // batch)))


def squares_of(inputs: Any, count: int) -> torch.Tensor:
    """A row for each example, with the square of each column. Integers are codes without a size, except pixels."""
    if isinstance(inputs, Mapping):
        inputs = [value for key, value in inputs.items() if key not in ("labels", "label")]
    columns = [torch.zeros(count, 0, dtype=torch.float64)]
    for tensor in tensors_in(inputs):
        if tensor.dim() and len(tensor) == count and (tensor.is_floating_point() or tensor.dtype == torch.uint8):
            has_columns = tensor.dim() == 2 or tensor.dim() > 2 and tensor.shape[1] <= MAX_CHANNELS
            squares = tensor.cpu().double().nan_to_num(math.nan, math.nan, math.nan).square()
            columns.append(squares.reshape(count, tensor.shape[1] if has_columns else 1, -1).nanmean(2))
    return torch.cat(columns, 1)


def add_losses(caller: Caller, inputs: Any, target: Any, count: int, losses: list[list[float]]) -> bool:
    """Adds a batch to `losses`. Returns False unless the loss has a cross-entropy with a class for each example."""
    with Comparison() as comparison:
        caller.loss(caller.forward(inputs), target)
    found = [(call, classified) for call in comparison.calls if (classified := classified_by(call))]
    if len(found) != 1 or found[0][1].target.numel() != count or found[0][1].classes > MAX_CLASSES:
        return False
    call, classified = found[0]
    # Without the program's weights and smoothing, which would change what guessing costs.
    ignored = {"ignore_index": call.options["ignore_index"]} if call.function in CLASSES else {}
    each = call.function(call.output, call.target, reduction="none", **ignored)
    losses += [[] for _ in range(classified.classes - len(losses))]
    for label, loss, is_known in zip(
        *(part.flatten().tolist() for part in (classified.target, each, classified.counted))
    ):
        if is_known and math.isfinite(loss):
            losses[label].append(loss)
    return True
