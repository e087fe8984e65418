"""Answers the rounds of an app's server, for training or for a site's evaluation."""

from __future__ import annotations

import abc
import copy
from typing import Any

from flwr.app import Error, Message, RecordDict

from .._errors import ProgramError, UnsupportedError, warn
from .._node.messages import GradientAnswer
from .._node.metrics import finite
from .arrays import Arrays, only_arrays, with_arrays
from .checksums import Checksums
from .client import Client
from .equal_work import train_further
from .metrics import count_examples, is_usable, set_weight, training_loss, weight_in, with_central_metrics
from .node import Node
from .strategies import ServerOptimizer

OTHER_AVERAGE = (
    "the strategy changes the average of the sites' arrays, as FedAdagrad, FedMedian, central differential privacy "
    "and personalised models do, but here the servers combine them into one model: use FedAvg, FedProx, FedAvgM, "
    "FedAdam or FedYogi, and LocalDpMod or Opacus for privacy. If the clients return gradients or changes, let "
    "them return models"
)


class Progress:
    """What the app's server has shown since its start."""

    def __init__(self, is_weighted: bool) -> None:
        # Whether the run's rule takes the weights of several workers.
        self.is_weighted = is_weighted
        self.reset()

    def reset(self) -> None:
        # The number of rounds that it has begun.
        self.rounds = 0
        # The number that it has asked Flower to run; None if it has a loop of its own.
        self.declared_rounds: int | None = None
        # The metric by which its strategy weights replies; None for their numbers of examples.
        self.weight_key: str | None = None
        # Whether the app's own code can get the clients' results.
        self.reads_replies = False
        # That of FedAvgM, FedAdam or FedYogi.
        self.optimizer: ServerOptimizer | None = None
        # The average of the last replies, their number, and whether the server is known to have it.
        self.average: Arrays | None = None
        self.replies = 0
        self.has_average = True
        # The result of `evaluate_fn` since the last round.
        self.central_metrics: dict[str, Any] = {}
        self.checksums = Checksums()


class Rounds(abc.ABC):
    """Answers the messages of an app's server, and checks that it goes on with the average of the replies."""

    def __init__(self, node: Node, client: Client, progress: Progress) -> None:
        self.node = node
        self._client = client
        self._progress = progress
        # The client's evaluation of the node's model, as a reply and for the node.
        self._evaluation: RecordDict | Error | None = None
        self._validation: dict[str, Any] | None = None

    @abc.abstractmethod
    def _replies(self, own: Message, messages: list[Message]) -> tuple[list[Message], Arrays]:
        """The replies to the train messages, and their average. `own` is the message for this site."""

    @abc.abstractmethod
    def end(self) -> None:
        """Gives the node the answer that is due after the app's server has ended."""

    def train(self, messages: list[Message]) -> list[Message]:
        progress = self._progress
        # The messages of a round usually share their content.
        for content in {id(message.content): message.content for message in messages}.values():
            self.check_average(only_arrays(content, "server"))
        replies, progress.average = self._replies(self._client.own_message(messages), messages)
        # Only now, since the worker has just reported the results of the previous round.
        progress.checksums.add(messages, progress.rounds + 1)
        progress.rounds += 1
        progress.replies = len(replies)
        progress.has_average = False
        progress.central_metrics = {}
        return replies

    def evaluate(self, messages: list[Message]) -> list[Message]:
        self._progress.checksums.add(messages, self._progress.rounds)
        message = self._client.own_message(messages)
        has_model = len(message.content.array_records) == 1
        if has_model and self._is_average(only_arrays(message.content, "server")):
            self._progress.has_average = True
            reply = self._evaluate_global_model(message)
        else:
            if has_model and not self._progress.has_average:
                self._reject_other_average(only_arrays(message.content, "server"))
            # The app measures another model, such as its best one.
            reply, _ = self._client.evaluate(message, None, self.node.request, self._is_missed)
        # A strategy can fail if its only reply is an error, or has no weight.
        if isinstance(reply, Error) or weight_in(reply, self._progress.weight_key) == 0:
            return []
        return [Message(copy.deepcopy(reply), reply_to=message)]

    def note_difference(self, difference: str, remedy: str) -> None:
        """Warns that the app does what a run cannot do. Only a dry run refuses, since attackers may cause it."""
        warn(f"{difference}: {remedy}")

    def check_average(self, arrays: Arrays) -> None:
        if not self._is_average(arrays):
            self._reject_other_average(arrays)
        self._progress.has_average = True

    def _reject_other_average(self, arrays: Arrays) -> None:
        raise UnsupportedError(OTHER_AVERAGE)

    def _is_average(self, arrays: Arrays) -> bool:
        self.node.layout.check(arrays, "server")
        average = self._progress.average
        return average is None or self._are_equal(arrays, average)

    def _are_equal(self, first: Arrays, second: Arrays) -> bool:
        return self.node.layout.are_equal(first, second, roundings=4 + self._progress.replies)

    @property
    def _is_missed(self) -> bool:
        """Whether the app's server is at another round than the run."""
        return self._progress.rounds != self.node.request.step

    def _evaluate_global_model(self, message: Message) -> RecordDict | Error:
        if self._evaluation is None or not self._is_missed:
            self._evaluation, self._validation = self._client.evaluate(
                message, self.node.model, self.node.request, self._is_missed
            )
        return self._evaluation


class Training(Rounds):
    """Trains in the rounds that the node asks for. Those that a slow or restarted worker has missed pass at once."""

    def _replies(self, own: Message, messages: list[Message]) -> tuple[list[Message], Arrays]:
        if not self._is_missed and not self.node.request.is_final:
            self._take_step(own)
        content = with_arrays(self._client.last_reply(own, self.node), self.node.model)
        # The strategy divides by it.
        if not is_usable(weight_in(content, self._progress.weight_key) or 0):
            set_weight(content, self._progress.weight_key, 1)
        return [Message(content, reply_to=own)], self.node.model

    def _take_step(self, message: Message) -> None:
        node = self.node
        request = node.request
        reply, arrays = self._client.train(message, node.model, node)
        examples = count_examples(reply)
        # That of the first call is comparable among sites, since all begin with the global model.
        loss = finite(training_loss(reply))
        arrays = train_further(self._client, message, arrays, examples, node)
        self._client.save(request)
        weight = self._weight(reply)
        node.layout.write_change(node.model, node.model if weight == 0 else arrays, request.result)
        counts = self._client.class_counts if request.counts_classes else None
        answer = GradientAnswer(None if weight == 0 else loss, self._results(), examples, weight, class_counts=counts)
        node.bridge.answer_gradient(request, answer)
        node.advance()
        self._evaluation = None
        self._validation = None

    def _weight(self, reply: RecordDict) -> float | None:
        key = self._progress.weight_key
        weight = weight_in(reply, key)
        if weight is None and key:
            raise ProgramError(f"the strategy weights by {key!r}, but the client's reply has no number of that name")
        if weight is None or is_usable(weight):
            return weight
        problem = "0" if weight == 0 else "negative" if weight < 0 else "not a finite 32-bit float"
        warn(
            f"the client's {key or 'number of examples'} is {problem}, so it sends no change in such a round, with "
            "the weight 0. If all clients do that, the round learns nothing"
        )
        return 0

    def _results(self) -> dict[str, Any] | None:
        """What the app has measured of the node's model, if the node wants that."""
        request = self.node.request
        if not request.validates and request.step > 0:
            return None
        results = with_central_metrics(self._validation, self._progress.central_metrics)
        return self._progress.checksums.added_to(results) if request.validates else results

    def _reject_other_average(self, arrays: Arrays) -> None:
        if not self._progress.reads_replies:
            super()._reject_other_average(arrays)
        # Its code may react to a bad round, and attackers could cause one to end this worker.
        warn(
            "the app's server has gone on with another model than the global one, on which the workers train. So "
            "what it saves and measures may differ: get the global model with byzsgd export"
        )

    def end(self) -> None:
        rounds = self._progress.rounds
        request = self.node.request
        if rounds > request.steps:
            warn(f"the app has more rounds than training.steps, which is {request.steps}, and those do not train")
        elif rounds < request.steps:
            warn(f"the app has ended after {rounds} of {request.steps} steps, so its worker leaves the run")
        if request.is_final:
            self._confirm_final_model()
        else:
            self.node.bridge.answer_with_warnings({"left": True})

    def _confirm_final_model(self) -> None:
        if self.node.request.step < self.node.request.steps:
            warn("the run has stopped before its last step, so the app ends with the last global model")
        results = self._results()
        self.node.bridge.answer_with_warnings({"validation": results} if results else {})


class Evaluation(Training):
    """Measures a final model on the site's own data, after any training alone, and runs no more of the app."""

    def _evaluate_global_model(self, message: Message) -> RecordDict | Error:
        reply = super()._evaluate_global_model(message)
        if not self.node.request.is_final:
            return reply
        if isinstance(reply, Error):
            raise ProgramError(
                f"the client has not evaluated the model: {reply.reason}. If it needs its context.state, evaluate "
                "the directory of a launched run, and name its worker with --node"
            )
        self._confirm_final_model()
        self.node.serve_without_app()

    def _results(self) -> dict[str, Any] | None:
        return self._validation if self.node.request.validates else None
