"""Keras 3 with `KERAS_BACKEND=torch` in a run: `byzsgd.keras.fit(run, model, x, y)` replaces `model.fit(x, y)`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import keras
import torch
from torch.utils.data import DataLoader, IterableDataset, TensorDataset

from ._errors import ProgramError, warn
from ._join.adapters import Attributes, Fit, StepCount
from ._versions import check_version

if TYPE_CHECKING:
    from collections.abc import Iterator

    from ._join.joined_run import JoinedRun

check_version(keras)

_UNSUPPORTED = "validation_split", "class_weight", "sample_weight", "steps_per_epoch"


def fit(run: JoinedRun, model: keras.Model, x: Any, y: Any = None, **options: Any) -> Any:
    """Replaces `model.fit` for a compiled model of Keras 3, with `KERAS_BACKEND=torch`.

    The run's steps are divided into `epochs` epochs. Outside of a run, it just calls `model.fit`.

    Args:
        run: What `byzsgd.join(model, ...)` returned. The model must be built by then.
        model: The model.
        x: The inputs as an array with a row for each example, or a DataLoader of (inputs, targets) or (inputs, targets,
            weights).
        y: The targets as an array; None with a DataLoader.
        **options: As for `model.fit`, without `validation_split`, `class_weight`, `sample_weight` and
            `steps_per_epoch`.

    Returns:
        The `History` of `model.fit`.

    Raises:
        ProgramError: The data have another form, or an option is not supported.

    Examples:
        ```python
        run = byzsgd.join(model)
        byzsgd.keras.fit(run, model, x, y, epochs=5, batch_size=32)
        ```
    """
    for name in _UNSUPPORTED:
        if options.get(name) is not None:
            raise ProgramError(
                f"byzsgd.keras.fit does not support {name}=: pass validation_data=, and a DataLoader for the rest"
            )
    if y is None and not isinstance(x, DataLoader) or y is not None and not hasattr(x, "shape"):
        raise ProgramError("byzsgd.keras.fit needs an array of inputs and one of targets, or a DataLoader")
    if run.loop is None:
        return model.fit(x, y, **options)
    if model.steps_per_execution != 1:
        raise ProgramError("in a run, compile the model without steps_per_execution")
    accumulate = getattr(model.optimizer, "gradient_accumulation_steps", None) or 1
    training = Fit(run.loop, options.get("epochs", 1) - options.get("initial_epoch", 0), accumulate)
    size = options.pop("batch_size", None) or 32
    shuffles = options.pop("shuffle", True)
    if y is not None:
        x = DataLoader(TensorDataset(*(_tensor(part) for part in (x, y))), size, shuffle=bool(shuffles))
        options.setdefault("validation_batch_size", size if options.get("validation_data") is not None else None)
    training.loader.batches = x
    training.loader.ends_with_pass = False
    others = list(options.pop("callbacks", None) or [])
    if any(getattr(each, "restore_best_weights", False) for each in others):
        training.reject_own_model("restore_best_weights")
    if getattr(model.optimizer, "use_ema", False):
        training.reject_own_model("use_ema")
    # The other callbacks reset their state when the training begins, so this one restores it after them.
    callbacks = [*others, _Joining(training, options.get("initial_epoch", 0), others)]
    # Its own generator, since a DataLoader draws a seed for each pass.
    batches = DataLoader(_Batches(training.loader), batch_size=None, generator=torch.Generator())
    return model.fit(batches, shuffle=False, callbacks=callbacks, **options)


def _tensor(array: Any) -> torch.Tensor:
    tensor = torch.as_tensor(array.to_numpy() if hasattr(array, "to_numpy") else array)
    return tensor.float() if tensor.dtype == torch.float64 and keras.config.floatx() != "float64" else tensor


class _Batches(IterableDataset):
    def __init__(self, loader: Any) -> None:
        self._loader = loader

    def __len__(self) -> int:
        return len(self._loader)

    def __iter__(self) -> Iterator[Any]:
        # Keras makes iterators that it never uses.
        yield from self._loader


class _Variables:
    """The variables of a Keras optimizer without its `count` of steps, as a part that is kept."""

    def __init__(self, optimizer: Any, count: Any) -> None:
        self._variables = [variable for variable in optimizer.variables if variable is not count]
        self._rate = float(optimizer.learning_rate)

    def state_dict(self) -> dict[str, Any]:
        return {"rate": self._rate, "values": [variable.value.detach() for variable in self._variables]}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        if len(state["values"]) != len(self._variables):
            raise ValueError("the optimizer has other variables")
        is_changed = state["rate"] != self._rate
        if is_changed:
            warn(f"the initial learning rate has changed from {state['rate']} to {self._rate}, which is used now")
        for variable, value in zip(self._variables, state["values"]):
            if not (is_changed and variable.name == "learning_rate"):
                variable.assign(value)


class _Joining(keras.callbacks.Callback):
    def __init__(self, training: Fit, first_epoch: int, others: list[Any]) -> None:
        super().__init__()
        self._fit = training
        self._first_epoch = first_epoch
        self._others = others

    def on_train_begin(self, logs: Any = None) -> None:
        optimizer = self.model.optimizer
        if not optimizer.built:
            optimizer.build(self.model.trainable_variables)
        count = next(each for each in optimizer.variables if each.name.startswith("iteration"))
        progress = [Attributes(each, ["best", "best_epoch", "wait", "cooldown_counter"]) for each in self._others]
        self._fit.begin([_Variables(optimizer, count), StepCount(lambda: int(count.value), count.assign)], progress)
        # As Keras's own BackupAndRestore does.
        done = self._fit.epochs if self._fit.epoch is None else self._fit.epoch
        self.model._initial_epoch = self._first_epoch + done

    def on_epoch_begin(self, epoch: int, logs: Any = None) -> None:
        self._fit.next_epoch()

    def on_train_batch_end(self, batch: int, logs: Any = None) -> None:
        if (batch + 1) % self._fit.loader.accumulate == 0:
            self._fit.loop.step((logs or {}).get("loss"))
            self.model.stop_training |= self._fit.loop.machine.has_ended

    def on_train_end(self, logs: Any = None) -> None:
        self._fit.end()
        self.model._initial_epoch = None
