"""The rounds of an app's server before a run, with invented replies. They show what would differ from Flower."""

from __future__ import annotations

import numpy as np
from flwr.app import Error, Message, RecordDict

from .._errors import UnsupportedError, warnings
from .._node.messages import GradientAnswer
from .arrays import Arrays, only_arrays, with_arrays
from .metrics import set_weight, weight_in
from .rounds import Rounds
from .shared_files import written_since


class DryRun(Rounds):
    """Every node replies with an invented model, which shows any other rule, and with invented metrics.

    These get worse in each round. If the app may have reacted to that, the node repeats the dry run with another
    `draw`, in which they get better, and compares what the app has sent.
    """

    # A loop of the app's own may wait for a good model, and so never end.
    MAX_UNDECLARED_ROUNDS = 10
    # The mean of the last replies without their weights, if they had unequal ones.
    _plain_mean: Arrays | None = None
    # The model in the last train messages.
    _sent: Arrays | None = None

    def _replies(self, own: Message, messages: list[Message]) -> tuple[list[Message], Arrays]:
        if self._progress.declared_rounds is None and self._progress.rounds >= self.MAX_UNDECLARED_ROUNDS:
            self.end()
        self._sent = only_arrays(own.content, "server")
        files = None if self._progress.rounds or self.node.request.draw else written_since({})
        content = self._client.last_reply(own, self.node)
        if files is not None:
            self._client.check_shared_files(own, files)
        # Their mean differs from their median, from each of them, and from the previous mean.
        shifts = 0.1 * (2 - self._progress.rounds % 2) * (np.arange(1, len(messages) + 1) / len(messages)) ** 3
        replies = [
            Message(self._with_invented_metrics(content, self._shifted(shift), 1 - shift), reply_to=message)
            for shift, message in zip(shifts, messages)
        ]
        key = self._progress.weight_key
        has_weights = self._progress.is_weighted and (key is not None or weight_in(content, None) is not None)
        weights = [index + 1 if has_weights else 1 for index in range(len(replies))]
        for reply, weight in zip(replies, weights):
            set_weight(reply.content, key, weight)
        self._plain_mean = self._shifted(shifts.mean()) if has_weights else None
        return replies, self._shifted(np.average(shifts, weights=weights))

    def _with_invented_metrics(self, content: RecordDict, arrays: Arrays, scale: float) -> RecordDict:
        """A copy of a reply. Its integers stay, since they are mostly counts and ids."""
        gain = self._progress.rounds / (self._progress.rounds + 3) * (1 if self.node.request.draw else -1)
        content = with_arrays(content, arrays)
        # A legacy client's metrics are in a ConfigRecord.
        for record in *content.metric_records.values(), *content.config_records.values():
            for name in [name for name, value in record.items() if isinstance(value, float)]:
                is_cost = "loss" in name.lower() or "error" in name.lower()
                record[name] = float(scale * (1 - gain if is_cost else (1 + gain) / 2))
        return content

    def note_difference(self, difference: str, remedy: str) -> None:
        raise UnsupportedError(f"{difference}: {remedy}")

    def _reject_other_average(self, arrays: Arrays) -> None:
        if self._plain_mean and self._are_equal(arrays, self._plain_mean):
            raise UnsupportedError(
                "the app's server gives all sites the same weight, but fedavg weights them by their examples: add to "
                "the topology training: {aggregation: average}"
            )
        if self._has_applied_as_change(arrays):
            raise UnsupportedError(
                "the app's server adds the mean of the replies to its model, or subtracts it, but a run takes each "
                "reply as a model: let the clients return their trained arrays, and the strategy their mean"
            )
        super()._reject_other_average(arrays)

    def _has_applied_as_change(self, arrays: Arrays) -> bool:
        """Whether `arrays` are the previous model plus or minus the average of the replies."""
        before = self._sent
        average = self._progress.average
        if not before or not average:
            return False
        change = {name: np.subtract(arrays[name], before[name], dtype=float) for name in arrays}
        return any(self._are_equal({name: sign * change[name] for name in change}, average) for sign in (1, -1))

    def _shifted(self, shift: float) -> Arrays:
        model = dict(self.node.model)
        for name in self.node.layout.trained:
            if (array := model[name]).dtype.kind == "f":
                # Moving away from 0 keeps the rounding errors of the mean small beside it.
                model[name] = np.asarray(array + np.copysign(shift, array), array.dtype)
        return model

    def _evaluate_global_model(self, message: Message) -> RecordDict | Error:
        # This host may have no data. Workers warn of their own evaluations.
        count = len(warnings)
        reply = super()._evaluate_global_model(message)
        del warnings[count:]
        return reply if isinstance(reply, Error) else self._with_invented_metrics(reply, {}, scale=1)

    def _decisions(self) -> dict[str, int] | None:
        """Checksums of all that may have followed from the metrics; None if nothing has."""
        progress = self._progress
        is_repeated = self.node.request.draw > 0
        checksums = progress.checksums
        decisions = {key: value for key, value in checksums.by_key.items() if is_repeated or key in checksums.varying}
        if is_repeated or progress.rounds != progress.declared_rounds:
            decisions["the number of rounds"] = progress.rounds
        return decisions if progress.reads_replies else None

    def end(self) -> None:
        answer = GradientAnswer(loss=None, steps_alone=self._progress.declared_rounds, decisions=self._decisions())
        self.node.bridge.answer_gradient(self.node.request, answer)
        self.node.serve_without_app()
