"""A Flower app without a trusted server.

Each worker runs the app's own ServerApp, and a round of the app is a step of the run:

1. The strategy sends train messages. The site's own ClientApp gets one of them, with the common model. With
   `training.examples_per_round`, a small site gets it again, each time with its last result.
2. The change of the arrays goes to the servers, as that of any script with its own loop.
3. All nodes seem to reply with the next common model. Their average is that model again.
4. Evaluate messages go to the site's own ClientApp alone.

So rounds, schedules and saving remain the app's. Servers run the ServerApp only until its first message, which has the
initial model. Rounds that a slow or restarted worker has missed get the common model at once.
"""

from __future__ import annotations

import copy
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NoReturn

import numpy as np
from flwr.app import Context, Error, Message, MetricRecord, RecordDict

from .._errors import ProgramError, UnsupportedError, warn
from .._node.bridge import Bridge, NodeGone
from .._node.messages import EvaluationRequest, GradientAnswer, GradientRequest
from .._node.metrics import finite, measurement
from .._node.workspace import make_room
from .arrays import Arrays, Layout, arrays_in, record_of
from .client import Client, count_as_one, count_examples, has_no_examples, training_loss
from .grid import RUN_ID, SERVER_ID, Abort, SiteGrid
from .project import Project

MAX_REHEARSED_ROUNDS = 10_000
MAX_ATTEMPTS = 10

OTHER_AVERAGE = (
    "the strategy changes the average of the sites' arrays, as FedAdam, FedAvgM, FedMedian and central differential "
    "privacy do, but here the servers combine them: use FedAvg or FedProx, and LocalDpMod or Opacus for privacy"
)


class Site:
    """Answers the messages of a ServerApp, and the requests of a node.

    A request that measures the app's length is a *rehearsal*: the ServerApp goes through all rounds with invented
    replies, which also show whether its strategy averages.
    """

    def __init__(self, bridge: Bridge, project: Project) -> None:
        self._bridge = bridge
        self._working = Path.cwd()
        self._project = project
        self._server_app = project.load("serverapp")
        self._client_app = project.load("clientapp")
        project.check_api(self._client_app)
        self._has_begun = False
        # The app's first message sets these.
        self._layout: Layout
        self._requests: Iterator[GradientRequest | EvaluationRequest]
        self._client: Client
        # The request that is to be answered, and its model.
        self._request: GradientRequest
        self._common: Arrays
        # The ClientApp's evaluation of that model, as a reply and for the node.
        self._evaluation: RecordDict | Error | None = None
        self._validation: dict[str, Any] | None = None
        # The ClientApp's last reply to a train message. Missed rounds repeat its metrics.
        self._trained: RecordDict | None = None
        # Whether a missed round may have invented metrics if there are no others, and whether one has had them.
        self._may_invent = True
        self._has_invented = False
        # The number of rounds that the ServerApp has begun.
        self._rounds = 0
        # The average of the last replies, their number, and whether a message has shown that the strategy has kept it.
        self._average: Arrays | None = None
        self._replies = 0
        self._is_average_kept = True

    def run(self, workers: int) -> None:
        """Runs the ServerApp to its end. If it has to start again, all rounds so far count as missed."""
        for attempt in range(1, MAX_ATTEMPTS + 1):
            context = Context(RUN_ID, SERVER_ID, {}, RecordDict(), dict(self._project.run_config))
            self._rounds = 0
            self._average = None
            try:
                self._server_app(SiteGrid(workers, self._exchange), context)
                return
            except Abort as abort:
                raise (abort.__cause__ or abort) from None
            except (NodeGone, KeyboardInterrupt, SystemExit):
                raise
            # Older versions of Flower do not derive their errors from Exception.
            except BaseException as error:
                if attempt == MAX_ATTEMPTS or not self._remove_cause(error):
                    raise

    def _remove_cause(self, error: BaseException) -> bool:
        """Returns whether an error of the ServerApp may have had a cause that it would not have in Flower."""
        # It has run here before, and makes a directory.
        if isinstance(error, FileExistsError) and make_room(error.filename, self._working):
            return True
        # Its strategy needs metrics that only the ClientApp knows.
        if self._has_invented and self._may_invent:
            self._may_invent = False
            return True
        return False

    def end(self) -> None:
        """Gives the answer that is due after the ServerApp has ended."""
        if not self._has_begun or not self._rounds:
            raise UnsupportedError("the ServerApp has ended without a train message, so there is nothing to train")
        request = self._request
        if request.measures_length:
            self._bridge.answer_gradient(request, GradientAnswer(loss=None, steps_alone=self._rounds))
            self._serve_without_app()
        if self._rounds != request.steps:
            warn(
                f"the app has {self._rounds} rounds, but training.steps is {request.steps}: make them equal, since "
                + ("the further rounds do not train" if self._rounds > request.steps else "the workers leave the run")
            )
        if request.is_final:
            self._confirm_final_model()
        else:
            self._bridge.answer_with_warnings({"left": True})

    # The ServerApp

    def _exchange(self, messages: list[Message]) -> list[Message]:
        kinds = {message.metadata.message_type.partition(".")[0] for message in messages}
        if kinds not in ({"train"}, {"evaluate"}):
            raise UnsupportedError(
                f"the ServerApp sends {' and '.join(sorted(kinds))} messages, but no site gets the replies of another "
                "one: a run has only rounds of train messages, and of evaluate messages"
            )
        if not self._has_begun:
            self._begin(only_arrays(messages[0].content, "ServerApp"))
        own = next((each for each in messages if each.metadata.dst_node_id == self._client.node_id), messages[0])
        return self._train(own, messages) if kinds == {"train"} else self._evaluate(own)

    def _train(self, own: Message, messages: list[Message]) -> list[Message]:
        # The messages of a round usually share their content.
        for content in {id(message.content): message.content for message in messages}.values():
            if not self._has_average(content):
                raise UnsupportedError(OTHER_AVERAGE)
        step = self._rounds
        self._rounds += 1
        if self._request.measures_length:
            models = self._rehearsed_models(len(messages))
            replies = [self._reply(own, model) for model in models]
            self._average = {name: np.mean([model[name] for model in models], axis=0) for name in self._common}
        else:
            if step == self._request.step and not self._request.is_final:
                self._take_step(own)
            replies = [self._reply(own, self._common)] * len(messages)
            self._average = self._common
        self._replies = len(replies)
        self._is_average_kept = False
        return [Message(reply, reply_to=message) for reply, message in zip(replies, messages)]

    def _take_step(self, message: Message) -> None:
        request = self._request
        reply, arrays = self._train_from(self._common, message)
        examples = count_examples(reply)
        # That of the first call is comparable among sites, since all begin with the common model.
        loss = finite(training_loss(reply))
        for _ in range(train_calls(request, examples) - 1):
            reply, arrays = self._train_from(arrays, message)
        self._trained = reply
        self._client.save(request)
        self._layout.write_change(self._common, arrays, request.result)
        validation = self._validation if request.validates else None
        self._bridge.answer_gradient(request, GradientAnswer(loss, validation, training_examples=examples))
        self._accept(self._next_request())

    def _train_from(self, model: Arrays, message: Message) -> tuple[RecordDict, Arrays]:
        """The content of the ClientApp's reply to a train message with `model`, and the arrays in it."""
        reply = self._client.train(self._for_client(message, model), self._request, is_missed=False)
        arrays = only_arrays(reply, "ClientApp")
        self._layout.check(arrays, "ClientApp")
        return reply, arrays

    def _reply(self, message: Message, model: Arrays) -> RecordDict:
        """The content of a reply to a train message, with `model` in place of the ClientApp's own."""
        if self._trained is None and self._may_invent:
            self._has_invented = True
            (key,) = message.content.array_records
            return RecordDict({key: record_of(model), "metrics": MetricRecord({"num-examples": 1})})
        if self._trained is None:
            self._trained = self._client.train(self._for_client(message, self._common), self._request, is_missed=True)
        return count_as_one(with_arrays(self._trained, model))

    def _rehearsed_models(self, count: int) -> list[Arrays]:
        """Models whose mean differs from their median, from each of them, and from the previous mean."""
        if self._rounds > MAX_REHEARSED_ROUNDS:
            raise ProgramError(f"the ServerApp has not ended after {MAX_REHEARSED_ROUNDS} rounds")
        models = [dict(self._common) for _ in range(count)]
        name = min(self._layout.trained, key=lambda name: self._common[name].dtype.kind != "f")
        array = self._common[name]
        for index, model in enumerate(models):
            # Moving away from 0 keeps the rounding errors of the mean small beside it.
            shift = 0.1 * (1 + self._rounds % 2) * ((index + 1) / count) ** 3
            model[name] = np.asarray(array + np.copysign(shift, array), array.dtype)
        return models

    def _evaluate(self, message: Message) -> list[Message]:
        request = self._request
        records = message.content.array_records
        is_common = len(records) == 1 and self._has_average(message.content)
        if len(records) == 1 and not is_common and not self._is_average_kept:
            raise UnsupportedError(OTHER_AVERAGE)
        self._is_average_kept |= is_common
        if request.measures_length and self._may_invent:
            return []
        is_missed = self._rounds < request.step or request.measures_length
        if not is_common:
            # The app measures another model, such as its best one.
            reply, _ = self._client.evaluate(self._for_client(message, model=None), request, is_missed)
            return replies_to(message, reply)
        if self._evaluation is None or not is_missed:
            self._evaluation, self._validation = self._client.evaluate(
                self._for_client(message, self._common), request, is_missed
            )
        if request.is_final and request.stays_at_site:
            if isinstance(self._evaluation, Error):
                raise ProgramError(
                    f"the ClientApp has not evaluated the model: {self._evaluation.reason}. If it needs its "
                    "context.state, evaluate the directory of a launched run, and name its worker with --node"
                )
            # A verdict needs no more of the app.
            self._confirm_final_model()
            self._serve_without_app()
        return replies_to(message, self._evaluation)

    def _has_average(self, content: RecordDict) -> bool:
        """Whether a message has the average of the last replies."""
        arrays = only_arrays(content, "ServerApp")
        self._layout.check(arrays, "ServerApp")
        return self._average is None or self._layout.are_equal(arrays, self._average, roundings=4 + self._replies)

    def _for_client(self, message: Message, model: Arrays | None) -> Message:
        """A copy of the message for this site, with `model` in place of its arrays unless that is None."""
        content = copy.deepcopy(message.content) if model is None else with_arrays(message.content, model)
        return Message(content, self._client.node_id, message.metadata.message_type, group_id=message.metadata.group_id)

    # The node

    def _begin(self, initial: Arrays) -> None:
        self._layout = Layout(initial, self._project.roles)
        self._requests = self._bridge.requests(self._layout.description(initial))
        self._accept(self._next_request())
        self._client = Client(self._client_app, self._project, self._request)
        self._has_begun = True
        if self._request.step == 0 and not self._bridge.initial_model:
            self._compare_initial(initial)

    def _compare_initial(self, initial: Arrays) -> None:
        # The links may round to 8 bits.
        if not all(np.allclose(initial[name], self._common[name], rtol=0.01, atol=1e-6) for name in initial):
            warn(
                "the ServerApp draws another initial model at each start, so servers may begin with different ones: "
                "give its generator a seed, as in np.random.default_rng(0)"
            )

    def _next_request(self) -> GradientRequest:
        while isinstance(request := next(self._requests), EvaluationRequest):
            # Only the ServerApps of workers come to the app's evaluations.
            self._bridge.answer_evaluation(measurement(None))
        return request

    def _serve_without_app(self) -> NoReturn:
        """Goes on to tell the initial model, until the node ends this process."""
        self._next_request()
        raise AssertionError("a worker's rounds need a new process")

    def _accept(self, request: GradientRequest) -> None:
        if request.poison:
            raise ProgramError(f"the fault {request.poison.kind} needs the examples, which only the app knows")
        self._request = request
        self._common = self._layout.read(request.parameters)
        self._evaluation = None
        self._validation = None

    def _confirm_final_model(self) -> None:
        request = self._request
        if request.step < request.steps:
            warn("the run has stopped before its last step, so the ServerApp ends with the last common model")
        has_validation = request.validates and self._validation
        self._bridge.answer_with_warnings({"validation": self._validation} if has_validation else {})


def train_calls(request: GradientRequest, examples: int | None) -> int:
    """How often a site with so many examples trains in a round."""
    if request.examples_per_round is None or examples == 0:
        return 1
    if examples is None:
        raise ProgramError(
            "training.examples_per_round needs the size of this site: let the ClientApp's reply to a train message "
            "have it as num-examples in its MetricRecord, or leave the field out"
        )
    return max(1, min(request.max_train_calls, request.examples_per_round // examples))


def replies_to(message: Message, evaluation: RecordDict | Error) -> list[Message]:
    """A strategy can fail if its only reply is an error, or has no examples."""
    if isinstance(evaluation, Error) or has_no_examples(evaluation):
        return []
    return [Message(copy.deepcopy(evaluation), reply_to=message)]


def only_arrays(content: RecordDict, sender: str) -> Arrays:
    """The arrays in a message. `sender` is the part of the app that has made it."""
    records = list(content.array_records.values())
    if len(records) != 1:
        raise UnsupportedError(
            f"a message of the {sender} has {len(records)} ArrayRecords, but sites exchange exactly one, the model"
        )
    return arrays_in(records[0])


def with_arrays(content: RecordDict, arrays: Arrays) -> RecordDict:
    """A copy of the content of a message, whose only ArrayRecord has these arrays."""
    return RecordDict(
        {
            key: record_of(arrays) if key in content.array_records else copy.deepcopy(record)
            for key, record in content.items()
        }
    )
