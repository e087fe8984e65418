"""Loads the examples of `training.public_examples`."""

from __future__ import annotations

import os
from typing import Any

import numpy as np

from .._data.alignment import Alignment
from .._data.names import Names
from .._data.shares import PUBLIC, Worker
from .._errors import ProgramError, warn
from .._model.examples import Examples, nonfinite_rows
from .._model.generators import seeded
from .._model.tensors import tensors_in
from .._node.messages import GradientRequest
from .program import Program

# Public inputs cause a warning if they are this many times as large as those in a sample of the site's examples.
MAX_SCALE = 5
SAMPLE_SIZE = 200


def load_public(program: Program, request: GradientRequest, names: Names | None, own: Examples) -> Examples | None:
    """The run's public examples; None if it has none.

    Args:
        program: Reads their file, or the training set from which they are drawn.
        request: Any request of the worker.
        names: The run's columns and classes.
        own: The worker's examples, which decide how batches are collated.

    Raises:
        ProgramError: They cannot be read, or one is unusable.
    """
    if program.public and not request.public_path and request.worker.count > 1 and not request.stays_at_site:
        warn("public= has no effect, since the topology names no file in training.public_examples")
    if request.public_path:
        origin = f"public(path) for {os.path.basename(request.public_path)}"
        found = read_file(program, request.public_path, request.worker.seed)
    elif request.public_count:
        origin = "data(worker) for the public examples"
        found = draw(program, request.public_count, request.worker)
    else:
        return None
    examples = Examples(found, origin, own.collate, Alignment(origin, program.names, names))
    if request.public_count and len(examples) != request.public_count:
        raise ProgramError(
            f"{origin} returned {len(examples)} of the {request.public_count} that worker.share gave it: hold out "
            "validation data before that call, so that none of them becomes public"
        )
    check_values(examples, own)
    return examples


def check_values(public: Examples, own: Examples) -> None:
    """Each public example is drawn often and by all workers, so no rule limits the harm of a bad one."""
    sample = np.linspace(0, len(own) - 1, min(len(own), SAMPLE_SIZE), dtype=int)
    usual = max(max_magnitude(own.at([row], replaces=False)[0]) for row in sample)
    largest = 0.0
    for row in range(len(public)):
        batch, _ = public.at([row], replaces=False)
        if batch is None or nonfinite_rows(batch, 1):
            raise ProgramError(f"{public.origin}: example {row} cannot be read, or is infinite or NaN: repair it")
        largest = max(largest, max_magnitude(batch))
    if largest > MAX_SCALE * usual:
        warn(f"{public.origin} has values up to {largest:.3g}, far beyond the site's own, which can ruin the model")


def max_magnitude(batch: Any) -> float:
    """That of the finite floating-point numbers in a batch; 0 if it has none."""
    dense = [each for each in tensors_in(batch) if each.is_floating_point() and each.numel() and not each.is_sparse]
    return max((float(each.nan_to_num(0, 0, 0).abs().max()) for each in dense), default=0.0)


def read_file(program: Program, path: str, seed: int) -> Any:
    if program.public is None:
        raise ProgramError(
            "training.public_examples names a file: pass public= to byzsgd.train, a function that gets its path and "
            "returns its examples"
        )
    if not os.path.isfile(path):
        raise ProgramError(f"training.public_examples: {path} is not a file; its name is relative to the program")
    return seeded(seed, program.public, path)


def draw(program: Program, count: int, worker: Worker) -> Any:
    """Calls `data(worker)` with a worker whose share is the `count` public examples."""
    # A program may transform its examples by the worker's index, so all workers pass the same one.
    public_worker = Worker(0, worker.count, worker.seed, worker._path, partition=(PUBLIC, count))
    found = seeded(worker.seed, program.data, public_worker)
    if not public_worker.examples:
        raise ProgramError(
            "training.public_examples is a number, but data(worker) does not call worker.share on a common data set to "
            "draw them from: name a file there instead, and read it with public= of byzsgd.train"
        )
    return found
