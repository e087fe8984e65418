"""Loads an exported file or a checkpoint into a PyTorch module."""

import json

import numpy as np
import torch

from .._errors import ProgramError
from . import safetensors
from .examples import seeded
from .network import FROZEN, plain, real, samples


def load(module, path):
    with open(path, "rb") as file:
        try:
            tensors, notes = safetensors.read(file)
        except safetensors.Malformed as error:
            raise ProgramError(f"{path} is not a valid safetensors file: {error}") from None
    if not isinstance(module, torch.nn.Module):
        module = seeded(int(notes.get("seed", 0)), module)
    own = {plain(name): tensor for name, tensor in (*module.named_parameters(), *module.named_buffers())}

    # Samples of untrained parameters are notes in an exported file, and tensors in a checkpoint.
    frozen = {name: np.array(json.loads(text)) for name, text in notes.items() if name.startswith(FROZEN)}
    frozen.update((name, tensor.numpy()) for name, tensor in tensors.items() if name.startswith(FROZEN))
    for name, there in frozen.items():
        name = name[len(FROZEN) :]
        here = samples(own[name]) if name in own else there
        if here.shape != there.shape or not np.allclose(there, here, rtol=1e-2, atol=1e-4):
            raise ProgramError(
                f"{path}: {name} was not trained, and has other values in this module. If it is random, pass the "
                "function that returns the module to "
                "byzsgd.load, not the module"
            )
    for name, tensor in tensors.items():
        # A checkpoint contains more than the model.
        if name.startswith(("momentum.", "aggregate.", FROZEN)) and name not in own:
            continue
        if name not in own:
            raise ProgramError(f"{path} has a tensor {name}, which the module lacks")
        target = real(own[name].detach())
        if target.shape != tensor.shape:
            raise ProgramError(
                f"{path}: {name} has the shape {list(tensor.shape)}, but {list(target.shape)} in the module"
            )
        target.copy_(tensor)
    return module.eval()
