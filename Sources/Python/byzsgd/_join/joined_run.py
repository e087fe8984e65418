"""What `byzsgd.join` returns."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import Any, TypeVar

import torch
from torch.utils.data import DataLoader

from .._data.names import Names
from .._data.shares import Worker
from .._errors import ProgramError
from .._model.adjusted import AdjustedLabels
from .._model.layout import Layout, as_module
from .._model.network import Network
from .._model.tensors import describe
from .._node.bridge import Bridge
from .._node.labels import LabelExchange
from .._node.messages import Description, EvaluationRequest
from .._roles import LOCAL
from .._worker.model_files import handle_file
from .._worker.runtime import use_threads
from .loader import Loader
from .loop import Loop
from .testing import ServerTest
from .validating_loop import ValidatingLoop

Path = TypeVar("Path", str, "os.PathLike[str]")
Batches = TypeVar("Batches", bound=Iterable[Any])


class JoinedRun:
    """A script's connection to its run, which `byzsgd.join` returns.

    If no node has started the script, the methods leave its training as it is.

    Attributes:
        worker: The `byzsgd.Worker` that runs the script. Outside of a run, it is worker 0 of 1.
        loop: For the package's adapters only; None outside of a run.
    """

    def __init__(self, module: torch.nn.Module, worker: Worker, loop: Loop | None) -> None:
        self._module = module
        self.worker = worker
        self.loop = loop

    @property
    def is_in_run(self) -> bool:
        """Whether a node has started this program."""
        return self.loop is not None

    @property
    def ended(self) -> bool:
        """Whether the run has ended, or this worker has left it."""
        return self.loop is not None and self.loop.machine.has_ended

    @property
    def is_catching_up(self) -> bool:
        """Whether the worker has missed the current epoch. Its model is then unchanged, so do not stop early."""
        return self.loop is not None and self.loop.machine.is_in_missed_epoch

    @property
    def steps(self) -> int | None:
        """The steps of the optimizer in the run, `training.steps` x `training.local_steps`; None outside of a run."""
        return self.loop.machine.clock.steps if self.loop else None

    def loader(self, batches: Batches, accumulate: int = 1) -> Batches:
        """Gives a loader the length of the run's epochs, which is the same at every site.

        A site with few examples repeats them in an epoch. One with many continues in the next epoch. If you call
        this inside an epoch, an unshuffled loader first reads past the batches of earlier epochs.

        Args:
            batches: A DataLoader, or anything else that can be iterated several times. It needs no length.
            accumulate: The number of batches for each step of the optimizer.

        Returns:
            What the loop inside of `epochs` iterates; outside of a run, `batches`. Before `epochs`, its length needs
            the argument `epochs` of `byzsgd.join`.

        Raises:
            ProgramError: `batches` cannot be iterated, or `accumulate` is below 1.
        """
        if not hasattr(batches, "__iter__") and not hasattr(batches, "__getitem__"):
            raise ProgramError(f"run.loader needs batches, such as a DataLoader, not {describe(batches)}")
        require_count(accumulate, "accumulate= of run.loader")
        if isinstance(batches, DataLoader) and isinstance(batches.sampler, AdjustedLabels):
            batches.sampler.check_length(batches.dataset)
        return Loader(self.loop, batches, accumulate) if self.loop else batches  # type: ignore[return-value]

    def adjust(self, labels: Any, classes: int) -> AdjustedLabels:
        """Lets the site train as if its classes had the mean frequencies of all sites, which protects against attacks.

        Call it again if the site's data change. The servers learn the shares of its classes. The run's summary says
        whether the site has adjusted its labels: it does not if its features explain their frequencies.

        Args:
            labels: The class of each example of the data set, as a list, an array or a tensor.
            classes: The model's number of classes, which is 2 for a single logit.

        Returns:
            The `sampler` for the DataLoader. It is also the function that adjusts the logits of a training batch for a
            cross-entropy. Use both, and evaluate without them.

        Raises:
            ProgramError: The labels are not classes of the model.

        Examples:
            ```python
            adjusted = run.adjust(dataset.targets, classes=10)
            loader = run.loader(DataLoader(dataset, batch_size=32, sampler=adjusted))
            ...
            loss = F.cross_entropy(adjusted(model(inputs)), targets)
            ```
        """
        return AdjustedLabels(self.loop.labels if self.loop else LabelExchange(), labels, classes)

    def compare(self, data: Any, loss: Any = None) -> None:
        """Lets the run compare this site's training data with those of the others, and name a site that seems wrong.

        Call it once, before the training loop. All sites learn the rounded size of each input column, and how well the
        model fits this site's worst classes. Private runs and runs with fewer than three workers compare nothing.

        Args:
            data: The training examples, in any form that `data` of `byzsgd.train` may return. The model must take their
                inputs as they are.
            loss: The loss of a classifier, as for `byzsgd.train`. Without it, only the inputs are compared.

        Raises:
            ProgramError: In a run, `data` has no examples by index.

        Examples:
            ```python
            run.compare(dataset, loss=F.cross_entropy)
            ```
        """
        if self.loop:
            self.loop.compare(data, loss)

    def epochs(self, count: int | range, *parts: Any) -> Iterator[int]:
        """Replaces `range(count)`, as in `for epoch in run.epochs(5, optimizer, scheduler)`.

        The epochs divide the run's steps equally. An epoch has one step, or one loop over the result of `loader`. A
        restarted worker continues where it was. Unless the script leaves the loop or the run, the loop ends with the
        last global model. After the script's last loop, that is the final one.

        Args:
            count: The number of epochs, or their numbers, such as `range(1, 11)`.
            *parts: As for `keep`.

        Yields:
            The number of each epoch.

        Raises:
            ProgramError: The script has several loops, and their sum is not the argument `epochs` of `byzsgd.join`.
        """
        numbers = count if isinstance(count, range) else range(count)
        if not self.loop:
            yield from numbers
            return
        numbers = self.loop.epoch_numbers(numbers)
        if not numbers:
            self.keep(*parts)
            if self.ended:
                self.loop.complete_phase()
            return
        indices = self.loop.epochs(len(numbers), without_loaders(parts))
        try:
            yield from (numbers[index] for index in indices)
        finally:
            indices.close()
        self.loop.complete_phase()

    def step(self, loss: torch.Tensor | float | None = None) -> bool:
        """Counts a step. Call it after each step of the optimizer.

        Every `training.local_steps` calls, it sends the change of the parameters, and loads the global model.

        Args:
            loss: The loss of the step, a number or a tensor of one element, if you want to see it in the run's
                progress.

        Returns:
            False when the run has ended. The model is then the final common one.

        Raises:
            ProgramError: The epoch or the run has ended, or the script has changed which tensors the model has.
        """
        if self.loop:
            self.loop.step(loss)
        return not self.ended

    def global_model(self) -> dict[str, torch.Tensor]:
        """Returns the global model of the last exchange, from which the worker's current local steps have begun.

        Any call of `step` can bring a new one, so call this in each step. The tensors are copied once for each
        exchange. Do not change them.

        Returns:
            The names, shapes, types and devices of `model.state_dict()`, without gradients. If several models have
            joined, each name begins with its model's index or key, as in `0.weight`. Frozen and local tensors are the
            model's own, and outside of a run all are.

        Examples:
            The penalty of FedProx:

            ```python
            common = run.global_model()
            distance = sum((tensor - common[name]).square().sum() for name, tensor in model.named_parameters())
            ```
        """
        return self.loop.global_model.state_dict() if self.loop else self._module.state_dict()

    def keep(self, *parts: Any) -> None:
        """Saves the state of `parts` with the run's checkpoints, and loads it after a restart.

        Args:
            *parts: Each has the functions `state_dict` and `load_state_dict`: an optimizer, a scheduler, a GradScaler
                or an object of your own. The state consists of tensors, numbers and texts in lists and dictionaries.
                Schedulers are also advanced after steps that the worker has missed.

        Raises:
            ProgramError: In a run, a part lacks these functions.
        """
        if self.loop:
            self.loop.keep(without_loaders(parts))

    def leave(self) -> None:
        """Leaves a run that has not ended, and does not change the model. The end of the script does this by itself.

        The worker then counts as one of those that may be faulty, and the run stops if too many leave.
        """
        if self.loop:
            self.loop.leave()

    def file(self, path: Path) -> Path | str:
        """Returns a path for a file of this worker alone, since workers on one host share a directory.

        Args:
            path: The path that the script would use without a run, such as `best.pt`.

        Returns:
            A path such as `best-worker-3.pt`, or `best-worker-3-alone.pt` while the site trains alone for comparison.
            Outside of a run, the result is `path`.
        """
        if not self.loop:
            return path
        name, kind = os.path.splitext(path)
        suffix = f"-worker-{self.worker.index}" + ("-alone" if self.loop.stays_at_site else "")
        return f"{name.removesuffix(suffix)}{suffix}{kind}"


def join(
    model: Any,
    test: Callable[[], Any] | None,
    epochs: int | None,
    local: Any,
    trained_later: Any,
    validate: Callable[[], Any] | None,
    names: Names,
) -> JoinedRun:
    """As `byzsgd.join`. In a server's process, it never returns."""
    module = as_module(model)
    bridge = Bridge.opened()
    for name, value in ("test", test), ("validate", validate):
        if value is not None and not callable(value):
            raise ProgramError(f"{name}= must be a function that evaluates the model, not {describe(value)}")
    if epochs is not None:
        require_count(epochs, "epochs= of byzsgd.join")
    if bridge is None:
        return JoinedRun(module, Worker(0, 1, 0, os.getcwd()), None)
    if bridge.joined:
        # The trainer of a second phase joins again.
        first = bridge.joined.loop.runtime.network.layout
        if list(map(id, module.parameters())) == list(map(id, first.module.parameters())):
            if set(Layout(first.module, local).chosen_local) - set(first.having(LOCAL)):
                raise ProgramError("local= cannot change during a run: name these layers when the script first joins")
            return bridge.joined
        raise ProgramError(
            "byzsgd.join was called twice, but a run has one model: pass both at once, as in "
            "byzsgd.join([generator, discriminator])"
        )
    network = Network(module, None, local=local, trained_later=trained_later, initial_model=bridge.initial_model)
    requests = bridge.requests(
        Description(
            *network.start(),
            loss="own loop",
            names=names,
            has_own_optimizer=True,
            has_own_loop=True,
            may_test=test is not None,
            may_validate=validate is not None,
            frozen_projections=network.frozen_projections(),
        ),
        handle_file=partial(handle_file, network),
    )
    server_test = ServerTest(network, test, bridge.seed)
    request = next(requests)
    while isinstance(request, EvaluationRequest):
        use_threads(request.threads)
        network.load(request.parameters)
        bridge.answer_evaluation(server_test.measure(has_sample=request.stays_at_site))
        request = next(requests)
    if validate and request.is_final and request.stays_at_site:
        bridge.joined = JoinedRun(module, request.worker, ValidatingLoop(network, request, epochs, validate))
    else:
        bridge.joined = JoinedRun(module, request.worker, Loop(network, request, requests, epochs, validate))
    return bridge.joined


def without_loaders(parts: Iterable[Any]) -> list[Any]:
    """The parts to keep. The results of `run.loader` save their positions by themselves."""
    return [part for part in parts if not isinstance(part, Loader)]


def require_count(value: Any, name: str) -> None:
    """Raises an error unless `value` is a whole number from 1."""
    if not isinstance(value, int) or value < 1:
        raise ProgramError(f"{name} must be a whole number from 1, not {value!r}")
