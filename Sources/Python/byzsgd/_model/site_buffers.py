"""Finds constants that a site has in buffers of its model, and that the run would replace, such as class weights."""

from __future__ import annotations

import torch

from .._errors import ProgramError, some
from .._node.arrays import Vector
from .._roles import STATISTIC
from .network import Network, views
from .tensors import differ, real

# Covers the rounding of a model that travels.
TOLERANCE = 1e-2


class SiteBuffers:
    """Watches the buffers of the program's own layers in a run's first step. Make it before a model is loaded.

    No attacker can cause a refusal, since a statistic in the global model lies between those of honest servers.
    """

    def __init__(self, network: Network, initial: Vector) -> None:
        self._entries = {
            name: entry
            for name, entry in network.layout.having(STATISTIC).items()
            if not type(entry.slots[0].part).__module__.startswith(("torch.ao.", "torch.nn.modules.batch", "keras."))
        }
        sent = dict(zip(network.sent, views(initial)[len(network.trained) :]))
        self._received = {name: sent[name].clone() for name in self._entries}
        self._made = self._received if network.initial_model else self._values()
        self._before_training = self._received

    def _values(self) -> dict[str, torch.Tensor]:
        return {
            name: real(entry.tensor.detach()).to("cpu", torch.float32, copy=True)
            for name, entry in self._entries.items()
        }

    def begin_training(self) -> None:
        """A script may have set buffers since it has joined."""
        self._before_training = self._values()

    def check(self) -> None:
        """Raises an error if the site has had its own values in a buffer that training has left unchanged."""
        own = [
            name
            for name, now in self._values().items()
            if torch.equal(now, self._before_training[name])
            and any(differ(self._received[name], value, TOLERANCE) for value in (now, self._made[name]))
        ]
        if own:
            raise ProgramError(
                f"this site has its own values in the buffers {some(own)}, which the run would replace by those of the "
                "global model. To keep them, as for class weights, register them with persistent=False, or pass "
                f"local={own}. If all sites need the same values, compute these from public data"
            )
