"""Keeps the noise and the batches of Opacus secret, whatever a program seeds.

All sites can read the program. A server that can repeat a worker's noise subtracts it, and sees the examples.
"""

from __future__ import annotations

import functools
import os
import secrets
from typing import Any

import torch

from .._model.generators import fill_torch


def hide_noise() -> None:
    """Gives all optimizers and samplers of Opacus a secret generator, in place of the global one or their own."""
    from opacus.optimizers import DPOptimizer
    from opacus.utils import uniform_sampler

    def ignore(_: Any, generator: Any) -> None:
        """A property takes precedence over an attribute, which Opacus sets from `noise_generator`."""
        # Adaptive clipping, and optimizers for each layer, draw noise from the global generator.
        fill_torch(secrets.randbits(256))

    DPOptimizer.generator = property(
        lambda optimizer: secret_generator(optimizer.params[0].device, os.getpid()), ignore
    )
    for sampler in (
        uniform_sampler.UniformWithReplacementSampler,
        uniform_sampler.DistributedUniformWithReplacementSampler,
    ):
        sampler.generator = property(lambda _: secret_generator(torch.device("cpu"), os.getpid()), ignore)


@functools.cache
def secret_generator(device: torch.device, process: int) -> torch.Generator:
    """Each process has its own, since equal noise would cancel out."""
    generator = torch.Generator(device)
    fill_torch(secrets.randbits(256), generator)
    return generator
