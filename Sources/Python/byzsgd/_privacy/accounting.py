"""Rényi differential privacy of the sampled Gaussian mechanism, by the accountant of Opacus.

A cost is an array with the Rényi divergence at each of `ORDERS`. The costs of gradients add up.
"""

from __future__ import annotations

import functools
import math
import warnings
from typing import TYPE_CHECKING

import numpy as np
from opacus.accountants.analysis import rdp

if TYPE_CHECKING:
    from numpy.typing import NDArray

    Cost = NDArray[np.float64]

ORDERS = np.array(
    [1.25, 1.5, 1.75, *np.arange(2, 6, 0.25), *range(6, 32), *range(32, 64, 4), 64, 80, 96, 128, 192, 256, 512]
)
NOTHING = np.zeros(len(ORDERS))


@functools.lru_cache(1024)
def gradient_cost(rate: float, noise: float) -> Cost:
    """The cost of a gradient.

    Args:
        rate: The probability with which each example is drawn.
        noise: The standard deviation of the noise, divided by the norm to which each example's gradient is clipped.
    """
    # The logarithm of a moment near 1 can round to 0 or below.
    return np.maximum(rdp.compute_rdp(q=rate, noise_multiplier=noise, steps=1, orders=ORDERS), 1e-15)


def epsilon(cost: Cost, delta: float) -> float:
    """The lowest epsilon that the cost implies at any order."""
    if not cost.any():
        return 0.0
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", message="Optimal order")
        return max(0.0, float(rdp.get_privacy_spent(orders=ORDERS, rdp=cost, delta=delta)[0]))


def budget(limit: float, delta: float) -> Cost:
    """At each order, the highest cost that implies the epsilon `limit`; negative if none does."""
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", message="Optimal order")
        return limit - np.array([rdp.get_privacy_spent(orders=order, rdp=0.0, delta=delta)[0] for order in ORDERS])


@functools.lru_cache(1024)
def noise_for(limit: float, delta: float, rate: float, gradients: int) -> float:
    """Within 0.2 % the least noise from 0.1 on with which so many gradients spend at most the epsilon `limit`."""
    low = 0.1
    high = 1e7
    while high > 1.002 * low:
        middle = math.sqrt(low * high)
        fits = epsilon(gradients * gradient_cost(rate, middle), delta) <= limit
        low, high = (low, middle) if fits else (middle, high)
    return high


def with_reserve(settings: dict[str, float], planned: int) -> int:
    """The gradients that a run may compute under `training.privacy`, if it has `planned` without repeated steps."""
    return planned + math.floor(planned * settings["reserve"])


def planned_noise(settings: dict[str, float], rate: float, planned: int) -> float:
    """The noise that `training.privacy` states, or that follows from its epsilon."""
    gradients = with_reserve(settings, planned)
    return settings.get("noise") or noise_for(settings["epsilon"], settings["delta"], rate, gradients)
