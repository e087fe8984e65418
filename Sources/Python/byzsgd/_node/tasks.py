"""`byzsgd.tasks`: a node's requests, as a program without PyTorch sees them."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping
from typing import TYPE_CHECKING, Any, BinaryIO, SupportsFloat, Union

import numpy as np

from .._data.names import Names
from .._errors import FinalError, ProgramError
from .arrays import Gradient
from .bridge import Bridge
from .messages import Description, EvaluationRequest, GradientAnswer, GradientRequest
from .metrics import finite, measurement
from .sample import validation
from .secret import fill_generators, seed_generators
from .state_files import save_state, saved_states

if TYPE_CHECKING:
    from numpy.typing import ArrayLike


class EvaluationTask:
    """A server asks how good its model is. `answer` completes the task.

    Attributes:
        server: That server.
        parameters: The model's float32 arrays by name, in the shapes of the initial ones. They cannot be written.
        batch: The number of examples for which training needs memory.
        threads: The number of threads to use.
        poison: The run's targeted attack, whose success `answer` can report as `attack_success`; None without one.
    """

    # So that `if task.gradient:` and `if task.worker:` tell the two kinds of task apart.
    gradient: None = None
    worker: None = None
    validates = False

    def __init__(self, bridge: Bridge, request: EvaluationRequest) -> None:
        self.server = request.server
        self.parameters = request.parameters.read_only
        self.batch = request.batch
        self.threads = request.threads
        self.poison = request.poison
        self._bridge = bridge

    def answer(
        self, /, loss: SupportsFloat | None, accuracy: float | None = None, **metrics: SupportsFloat | None
    ) -> None:
        """Completes the task.

        Args:
            loss: The mean loss over the test set.
            accuracy: The share of correct predictions, from 0 to 1.
            **metrics: Further metrics. A name has 1 to 64 printable ASCII characters. A metric that is not
                one number is omitted with a warning.
        """
        self._bridge.answer_evaluation(measurement(loss, accuracy, **metrics))


class GradientTask:
    """A worker asks for a gradient. `answer` completes the task.

    Attributes:
        worker: The worker whose examples to use.
        parameters: The model's float32 arrays by name, in the shapes of the initial ones. They cannot be written.
        batch: The number of examples.
        local_steps: The number of steps to take; above 1 only for programs with their own optimizer.
        full_batch: The run's batch size, which is above `batch` if the worker has the field `work`.
        step: The number of the run's step, from 0.
        steps: The number of local steps in the whole run.
        draw: 0, except for the extra batches of an attack.
        random: The generator for the examples and all other random numbers. Other nodes cannot repeat its numbers,
            unless the run is reproducible: then the seed, the worker, `step` and `draw` determine them.
        threads: The number of threads to use.
        poison: How to change the examples; None for an honest gradient. See the argument `poisons` of `tasks`.
        validates: Whether it is time to measure `parameters` on the worker's own validation data, and to pass the
            result to `validated`.
        saves_state: Whether to call `save` for this gradient, since the run takes a checkpoint after it.
        is_final: Whether `parameters` are the model after the last step. Only its validation counts: the gradient need
            not be written, `save` does nothing, and `step` is that of the last step again.
        training_examples: Set it to the number of the worker's examples, which is its weight in the rule `fedavg`.
    """

    server: None = None

    def __init__(self, bridge: Bridge, request: GradientRequest) -> None:
        self.worker = request.worker
        self.parameters = request.parameters.read_only
        self.batch = request.batch
        self.local_steps = request.local_steps
        self.full_batch = request.full_batch
        self.is_final = request.is_final
        self.step = request.step - 1 if request.is_final else request.step
        self.steps = request.steps
        self.draw = request.draw
        self.random = request.generator(local_step=0)
        self.threads = request.threads
        self.poison = request.poison
        self.validates = request.validates
        self.saves_state = request.saves_state
        self.training_examples: int | None = None
        self._bridge = bridge
        self._request = request
        self._gradient = Gradient(request.result.tensors)
        self._validation: dict[str, Any] | None = None

    @property
    def gradient(self) -> Gradient:
        """The arrays to overwrite with the gradient, with the names and shapes of `parameters`.

        Assign to one array at a time, as in `task.gradient["w"] = g`. They begin with arbitrary values.
        """
        return self._gradient

    @property
    def state(self) -> str | None:
        """The path of the newest file that `save` has written before this step; None if there is none."""
        directory = self._request.state
        return next((f"{directory}/{name}" for _, name in saved_states(directory, self._request.step)), None)

    def begin(self, local_step: int) -> None:
        """Seeds `random` for a local step, in a program that takes several for each task.

        Args:
            local_step: From 0 to `local_steps` - 1.
        """
        self.random = self._request.generator(local_step)

    def seed_everything(self) -> int:
        """Seeds the global generators of Python and NumPy from `random`.

        Returns:
            A seed for other libraries.
        """
        seed = int(self.random.integers(2**63))
        if self._request.reproducible:
            return seed_generators(seed)
        fill_generators(self.random.bytes(32))
        return seed

    def save(self, write: Callable[[BinaryIO], object]) -> None:
        """Saves what a restarted worker needs after this gradient, such as an optimizer's state. See `state`.

        A simulation saves nothing. If the file cannot be written, the run warns.

        Args:
            write: A function that writes to an open file. Use numbers and texts, never a pickle.
        """
        if self._request.state and not self.is_final:
            save_state(self._request.state, self.step + 1, self.saves_state, write)

    def validated(
        self,
        /,
        loss: SupportsFloat | None,
        accuracy: float | None = None,
        *,
        predictions: ArrayLike | None = None,
        targets: ArrayLike | None = None,
        losses: ArrayLike | None = None,
        **metrics: SupportsFloat | None,
    ) -> None:
        """Records how good `parameters` are on the worker's own validation data.

        Call it before `answer`. Other nodes do not get the result.

        Args:
            loss: The mean loss.
            accuracy: From 0 to 1. By default, it follows from `predictions` and `targets`.
            predictions: The number of the predicted class for each example, of shape (examples,). Together with
                `targets`, it gives `byzsgd evaluate` its recalls and sampling errors. If an example can have several
                labels, pass an array of booleans of shape (examples, labels).
            targets: The number of the true class for each example, in the same shape.
            losses: The loss of each example, in the same shape. The sampling error of `loss` follows from it.
            **metrics: Further numbers by name.
        """
        self._validation = validation(predictions, targets, losses, loss=loss, accuracy=accuracy, **metrics)

    def answer(
        self, /, loss: SupportsFloat | None, accuracy: float | None = None, **metrics: SupportsFloat | None
    ) -> None:
        """Completes the task.

        Args:
            loss: The mean loss over the batch.
            accuracy: Ignored, so that one call can answer both kinds of task.
            **metrics: Ignored, too.

        Raises:
            ProgramError: A part of the gradient is not written, or the topology has a partition that the program does
                not use.
        """
        if not self.is_final:
            self._gradient.check()
        count = self.training_examples
        if count is not None:
            if not 0 <= count < 2**48 or count % 1:
                raise ProgramError(f"task.training_examples must be a whole number from 0 to 2^48, not {count}")
            count = int(count)
        self._bridge.answer_gradient(self._request, GradientAnswer(finite(loss), self._validation, count, weight=count))


Task = Union[GradientTask, EvaluationTask]
"""What `byzsgd.tasks` yields. `if task.gradient:` tells the two kinds apart."""


def tasks(
    initial: Mapping[str, ArrayLike] | Callable[[np.random.Generator], Mapping[str, ArrayLike]],
    statistics: Mapping[str, ArrayLike] | None = None,
    loss: str = "loss",
    moves: bool = False,
    *,
    reduces_work: bool = False,
    poisons: Collection[str] = (),
    columns: Any = None,
    classes: Any = None,
) -> Iterator[Task]:
    """Yields the tasks of the node that started this program, until the node needs no more.

    Args:
        initial: The initial parameters: arrays of any shapes by name, or a function that returns them and gets a NumPy
            generator with the same seed on all nodes.
        statistics: Further arrays, such as running means. Each task writes their new values in place of a gradient, and
            servers take their median.
        loss: The name of the loss. Nodes train together only if it and all shapes are equal.
        moves: Whether the program has its own optimizer, and returns the initial minus the final parameters as a
            gradient. Servers multiply that by `training.server_learning_rate`. The topology then has no other
            learning rate, no weight decay and no clipping.
        reduces_work: Whether the program follows `batch` and `local_steps` of each task. They are smaller if
            the topology gives this worker the field `work`, which is an error otherwise.
        poisons: The kinds of `Poison` that the program applies to its examples, such as `["label-flip"]`.
        columns: The names of the inputs, in their order. Nodes train together only if theirs are equal.
        classes: The names of the classes, in the order of their numbers. They must be equal, too.

    Yields:
        A `byzsgd.GradientTask` for a worker, or a `byzsgd.EvaluationTask` for a server. Call its `answer` before the
        loop continues.

    Raises:
        ProgramError: There is no array or an empty one, the loop continues without an answer, or a fault needs a poison
            that is not in `poisons`.
        SystemExit: No node has started this program.

    Examples:
        This program fits a linear model with NumPy alone:

        ```python
        import byzsgd, numpy as np

        for task in byzsgd.tasks({"weight": np.zeros(5)}, loss="squares"):
            random = task.random if task.gradient else np.random.default_rng(0)
            x = random.normal(size=(task.batch if task.gradient else 100, 5))
            error = x @ task.parameters["weight"] - x.sum(axis=1)
            if task.gradient:
                task.gradient["weight"] = 2 * error @ x / len(x)
            task.answer(loss=(error**2).mean())
        ```
    """
    bridge = Bridge.open()
    if callable(initial):
        initial = initial(np.random.default_rng(bridge.seed))
    if not isinstance(initial, Mapping):
        raise ProgramError(
            f'byzsgd.tasks needs arrays by name, such as {{"weight": array}}, not {type(initial).__name__}'
        )
    names = Names.declared(columns, classes)
    requests = bridge.requests(Description(initial, statistics or {}, loss, names, has_own_optimizer=moves))

    def generate() -> Iterator[Task]:
        gradients = 0
        for request in requests:
            if isinstance(request, EvaluationRequest):
                yield EvaluationTask(bridge, request)
                continue
            if request.poison and request.poison.kind not in poisons:
                raise ProgramError(
                    f"worker-{request.worker.index} has the poison {request.poison.kind}: change the examples as "
                    f"task.poison says and pass poisons={[request.poison.kind]} to byzsgd.tasks, or remove the fault"
                )
            is_reduced = request.batch < request.full_batch or request.local_steps < request.full_local_steps
            if is_reduced and not reduces_work:
                raise FinalError(
                    f"worker-{request.worker.index} has the field work: follow task.batch and task.local_steps and "
                    "pass reduces_work=True to byzsgd.tasks, or leave the field out"
                )
            task = GradientTask(bridge, request)
            gradients += 1
            # The gradients 1, 2, 4, 8... are checked in every element.
            task.gradient.mark(is_thorough=gradients & (gradients - 1) == 0)
            yield task

    return generate()
