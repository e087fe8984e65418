"""The fault with which inversion.py records a simulated run in the directory RECORDING."""

import os
import pathlib

import numpy as np

ATTACKED_STEPS = range(25, 250, 50)


def record(honest, model, own, step):
    """Saves the model, and the momentums that the other workers send to every server. Its worker trains honestly."""
    directory = pathlib.Path(os.environ["RECORDING"])
    if step in ATTACKED_STEPS or step + 1 in ATTACKED_STEPS:
        np.savez(directory / f"received-{step}", momentums=honest, model=model)
    # The other workers have finished this step, and cannot begin the next one yet.
    if (directory / "reads").exists():
        (directory / "reads").rename(directory / f"reads-{step}")
    return honest.mean(axis=0) if own is None else own
