"""Aggregation that tolerates Byzantine clients, for FedAvg and its recipes in NVIDIA FLARE 2.7.2 or later."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NoReturn

import numpy as np
from nvflare.app_common.abstract.fl_model import FLModel, ParamsType
from nvflare.app_common.aggregators.model_aggregator import ModelAggregator
from nvflare.app_common.app_constant import AppConstants
from nvflare.app_common.app_event_type import AppEventType
from nvflare.app_common.utils.fl_model_utils import FLModelUtils

from ._client.federated import Rounds, median

if TYPE_CHECKING:
    from numpy.typing import NDArray
    from nvflare.apis.fl_context import FLContext
    from nvflare.apis.shareable import Shareable

    from ._client.rules import PreAggregations, Specification
    from ._roles import Roles


class Robust(ModelAggregator):
    """An aggregator with a robust rule: `FedAvgRecipe(..., aggregator=Robust(f=2))`.

    All clients count the same, since an attacker can claim any number of steps. A model with other arrays than the
    global one is ignored. If fewer models are left than the rule needs, the global model stays as it is. Metrics are
    medians.

    Args:
        rule: The rule, as in `byzsgd.aggregate`.
        f: How many of the clients that train in a round can be Byzantine.
        before: Pre-aggregations, such as `["nnm"]`.
        roles: The PyTorch module, the result of `byzsgd.roles`, or a list with the role of each array. The rule
            combines the trained arrays, statistics and counters are medians, and the others stay as they are.
            With f = 0, statistics are means. By default, roles follow from names and types, as in `byzsgd.aggregate`.

    Raises:
        ValueError: The rule, f, a pre-aggregation or a role is invalid.
    """

    def __init__(
        self, rule: Specification = "guarded-mda", *, f: int, before: PreAggregations = (), roles: Roles | None = None
    ) -> None:
        super().__init__()
        self._rounds = Rounds(rule, f, before, _array, self.warning, roles)
        # NVIDIA FLARE writes the attributes with the names of parameters into the job.
        self.rule = rule
        self.f = f
        self.before = before
        self.roles = self._rounds.roles
        self._results: dict[str, FLModel] = {}
        self._last: dict[str, Any] = {}

    def handle_event(self, event_type: str, fl_ctx: FLContext) -> None:
        """Remembers the global model when it is sent."""
        super().handle_event(event_type, fl_ctx)
        if event_type == AppEventType.BEFORE_TRAIN_TASK:
            self._last = FLModelUtils.from_shareable(fl_ctx.get_prop(AppConstants.TRAIN_SHAREABLE)).params

    def accept(self, shareable: Shareable, fl_ctx: FLContext) -> NoReturn:
        """Fails, since ScatterAndGather passes on several results of a client."""
        raise NotImplementedError("byzsgd.flare needs the controller FedAvg instead of ScatterAndGather")

    def reset_stats(self) -> None:
        """Begins a round."""
        self._results = {}

    def accept_model(self, model: FLModel) -> None:
        """Takes a client's result."""
        self._results[model.meta["client_name"]] = model

    def aggregate_model(self) -> FLModel:
        """Combines the clients' models and metrics.

        Raises:
            ValueError: The server has no initial model, or `roles` does not fit it.
        """
        models = {
            client: (result.params, result.params_type == ParamsType.DIFF) for client, result in self._results.items()
        }
        seed = self.fl_ctx.get_prop(AppConstants.CURRENT_ROUND, 0)
        arrays = self._rounds.combine(self._last, models, seed)
        metrics = median([result.metrics or {} for result in self._results.values()])
        self._results = {}
        params = {
            name: old.new_tensor(arrays[name]) if hasattr(old, "new_tensor") else arrays[name]
            for name, old in self._last.items()
        }
        return FLModel(params=params, metrics=metrics or None)


def _array(value: Any) -> NDArray[Any]:
    """An array or a PyTorch tensor as an array. NumPy has no bfloat16."""
    if hasattr(value, "materialize"):  # A tensor that the recipe keeps on the disk.
        value = value.materialize()
    return np.asarray(value.float() if hasattr(value, "is_floating_point") and value.is_floating_point() else value)
