"""Aggregation that tolerates Byzantine clients, for Flower 1.21 or later.

Use `strategy = Robust(f=2)` in place of `FedAvg()`. `adjust` is for a client that trains in a run of ByzSGD.
"""

from __future__ import annotations

import logging
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any

from flwr.app import Array, ArrayRecord, MetricRecord
from flwr.serverapp.strategy import FedAvg

from ._client.federated import Rounds, median
from ._node.labels import client_labels

if TYPE_CHECKING:
    from flwr.app import ConfigRecord, Message, RecordDict
    from flwr.serverapp import Grid

    from ._client.rules import PreAggregations, Specification
    from ._model.adjusted import AdjustedLabels
    from ._roles import Roles

_log = logging.getLogger("flwr")


class Robust(FedAvg):
    """Flower's FedAvg with a robust rule in place of the weighted average.

    All clients count the same, since an attacker can claim any number of examples. A model with other arrays than the
    global one is ignored. If fewer models are left than the rule needs, the global model stays as it is. Metrics are
    medians, unless you pass your own functions.

    Args:
        rule: The rule, as in `byzsgd.aggregate`.
        f: How many of the clients that train in a round can be Byzantine.
        before: Pre-aggregations, such as `["nnm"]`.
        roles: The PyTorch module, the result of `byzsgd.roles`, or a list with the role of each array. The rule
            combines the trained arrays, statistics and counters are medians, and the others stay as they are.
            With f = 0, statistics are means. By default, roles follow from names and types, as in `byzsgd.aggregate`.
        **options: Those of FedAvg. By default, a round waits for as many clients as the rule needs if f of them do not
            answer: 3f + 1 with most rules.

    Raises:
        ValueError: The rule, f, a pre-aggregation or a role is invalid.
    """

    def __init__(
        self,
        rule: Specification = "guarded-mda",
        *,
        f: int,
        before: PreAggregations = (),
        roles: Roles | None = None,
        **options: Any,
    ) -> None:
        self._rounds = Rounds(rule, f, before, lambda array: array.numpy(), _log.warning, roles)
        self._rule = f"{rule}, f = {f}" + (f", after {before}" if before else "")
        options.setdefault("min_train_nodes", self._rounds.needed + f)
        options.setdefault("train_metrics_aggr_fn", _metrics)
        options.setdefault("evaluate_metrics_aggr_fn", _metrics)
        super().__init__(**options)

    def summary(self) -> None:
        """Logs the strategy's settings."""
        _log.info("\t├──> Aggregation: %s", self._rule)
        super().summary()

    def configure_train(
        self, server_round: int, arrays: ArrayRecord, config: ConfigRecord, grid: Grid
    ) -> Iterable[Message]:
        """Sends the global model to the clients of a round.

        Raises:
            ValueError: `roles` does not fit the model, or is needed since the arrays have no names.
        """
        self._rounds.begin(arrays)
        self._last = arrays
        return super().configure_train(server_round, arrays, config, grid)

    def aggregate_train(self, server_round: int, replies: Iterable[Message]) -> tuple[ArrayRecord, MetricRecord | None]:
        """Combines the clients' models and metrics."""
        contents = _contents(replies)
        models = {
            client: (
                {name: array for record in content.array_records.values() for name, array in record.items()},
                False,
            )
            for client, content in contents.items()
        }
        arrays = self._rounds.combine(self._last, models, server_round)
        metrics = self.train_metrics_aggr_fn(list(contents.values()), self.weighted_by_key) if contents else None
        return ArrayRecord({name: Array(array) for name, array in arrays.items()}), metrics

    def aggregate_evaluate(self, server_round: int, replies: Iterable[Message]) -> MetricRecord | None:
        """Combines the clients' metrics."""
        contents = _contents(replies)
        return self.evaluate_metrics_aggr_fn(list(contents.values()), self.weighted_by_key) if contents else None


def adjust(labels: Any, classes: int) -> AdjustedLabels:
    """Lets a PyTorch client train as if its classes had the mean frequencies of all sites, as `JoinedRun.adjust` does.

    That needs a run of ByzSGD, whose servers learn the shares of the site's classes. In Flower alone, it only shuffles.

    Args:
        labels: The class of each training example, as a list, an array or a tensor.
        classes: The model's number of classes, which is 2 for a single logit.

    Returns:
        The `sampler` for the DataLoader. It is also the function that adjusts the logits of a training batch for a
        cross-entropy. Use both, and evaluate without them.

    Raises:
        ProgramError: The labels are not classes of the model.

    Examples:
        ```python
        import byzsgd.flower

        adjusted = byzsgd.flower.adjust(dataset.targets, classes=10)
        for inputs, targets in DataLoader(dataset, batch_size=32, sampler=adjusted):
            loss = F.cross_entropy(adjusted(model(inputs)), targets)
        ```
    """
    from ._model.adjusted import AdjustedLabels

    return AdjustedLabels(client_labels, labels, classes)


def _contents(replies: Iterable[Message]) -> dict[int, RecordDict]:
    """What clients have answered, without errors."""
    contents = {}
    for reply in replies:
        if reply.has_error():
            _log.warning("Client %s has failed: %s", reply.metadata.src_node_id, reply.error.reason)
        else:
            contents[reply.metadata.src_node_id] = reply.content
    return contents


def _metrics(contents: list[RecordDict], weighted_by_key: str) -> MetricRecord:
    reports = [
        {name: value for record in content.metric_records.values() for name, value in record.items()}
        for content in contents
    ]
    return MetricRecord({name: value for name, value in median(reports).items() if name != weighted_by_key})
