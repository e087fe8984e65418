"""Hugging Face's `Trainer` in a run: `trainer.add_callback(JoinCallback(trainer))` before `trainer.train()`."""

from __future__ import annotations

import math
import os
from typing import TYPE_CHECKING, Any

import transformers

from . import join
from ._join.adapters import Attributes, Fit, StepCount, replaced

if TYPE_CHECKING:
    from collections.abc import Iterator

    from transformers import Trainer, TrainerControl, TrainerState, TrainingArguments

# What `Trainer.evaluate` returns besides metrics.
_TIMES = "runtime", "_per_second", "_time", "epoch"


class JoinCallback(transformers.TrainerCallback):
    """Lets a `Trainer` take part in the run that started this program. Outside of a run, it changes nothing.

    Servers run the program only until this object is made, and evaluate models with `trainer.evaluate`. The run decides
    `max_steps`, and its steps are divided into `num_train_epochs` epochs. After `trainer.train()`, the model is the
    global one, so `load_best_model_at_end` is refused. Each worker has its own `output_dir`, such as
    `results-worker-3`.

    Args:
        trainer: The trainer that gets this callback.
        **options: Arguments of `byzsgd.join`, such as `local` and `trained_later`. Several calls of `train` need
            `epochs`. Workers validate on `eval_dataset`, unless `validate` is another function or None.

    Attributes:
        run: What `byzsgd.join` returned.

    Examples:
        ```python
        trainer.add_callback(JoinCallback(trainer))
        trainer.train()
        ```
    """

    def __init__(self, trainer: Trainer, **options: Any) -> None:
        self._trainer = trainer
        measures = {} if trainer.eval_dataset is None else {"test": self._test, "validate": self._validate}
        options = {**measures, **options}
        self.run = join(trainer.model, **options)
        self._own_loader = trainer.get_train_dataloader
        self._fit: Fit | None = None
        self._loss: float | None = None
        if self.run.is_in_run:
            trainer.args.output_dir = self.run.file(os.path.normpath(trainer.args.output_dir))
            # `train` would replace the model that has joined by a new one.
            trainer.model_init = None
            trainer.get_train_dataloader = self._loader

    def _test(self) -> dict[str, float]:
        return {name: value for name, value in self._trainer.evaluate().items() if not name.endswith(_TIMES)}

    def _validate(self) -> dict[str, float]:
        """Evaluates in the middle of the training. Early stopping, the logs and the trainer's plans do not see it."""
        trainer = self._trainer
        with (
            replaced(trainer.callback_handler, callbacks=[]),
            replaced(trainer.state, log_history=[]),
            replaced(trainer, control=transformers.TrainerControl()),
        ):
            return self._test()

    def _loader(self) -> Any:
        """Replaces `get_train_dataloader`, which `train` calls before it builds its schedule."""
        batches = self._own_loader()
        arguments = self._trainer.args
        loop = self.run.loop
        if not self._trainer.is_in_train or loop is None or self._fit:
            return batches
        count = math.ceil(arguments.num_train_epochs) if arguments.max_steps <= 0 else None
        self._fit = Fit(loop, count, arguments.gradient_accumulation_steps)
        self._fit.loader.batches = batches
        if count is None:
            loop.steps_alone = arguments.max_steps
        elif count == loop.machine.clock.epochs:
            loop.steps_alone = math.ceil(arguments.num_train_epochs * (self._fit.loader.steps_alone or 0))
        self._own_max_steps = arguments.max_steps
        arguments.max_steps = max(1, self._fit.steps)
        return _WithoutLength(self._fit.loader)

    def on_train_begin(
        self,
        args: TrainingArguments,
        state: TrainerState,
        control: TrainerControl,
        optimizer: Any = None,
        lr_scheduler: Any = None,
        **_: Any,
    ) -> None:
        """Continues where a restarted worker was."""
        if not self._fit:
            return
        if args.load_best_model_at_end:
            self._fit.reject_own_model("load_best_model_at_end")
        if state.global_step:
            self._fit.loop.warn_of_own_resuming()
        state.num_train_epochs = self._fit.epochs
        steps = StepCount(lambda: state.global_step, lambda count: setattr(state, "global_step", count))
        best = Attributes(state, ["best_metric", "best_global_step", "best_model_checkpoint"])
        patience = [
            Attributes(each, ["early_stopping_patience_counter"])
            for each in self._trainer.callback_handler.callbacks
            if isinstance(each, transformers.EarlyStoppingCallback)
        ]
        self._fit.begin([optimizer, lr_scheduler, self._trainer.accelerator.scaler, steps, best], patience)

    def on_epoch_begin(self, args: TrainingArguments, state: TrainerState, control: TrainerControl, **_: Any) -> None:
        """Begins the run's next epoch."""
        if self._fit:
            self._fit.next_epoch()
            control.should_training_stop |= self._fit.epoch is None

    def on_log(
        self,
        args: TrainingArguments,
        state: TrainerState,
        control: TrainerControl,
        logs: dict[str, float] | None = None,
        **_: Any,
    ) -> None:
        """Keeps the training loss for the run's progress."""
        self._loss = (logs or {}).get("loss", self._loss)

    def on_step_end(self, args: TrainingArguments, state: TrainerState, control: TrainerControl, **_: Any) -> None:
        """Counts a step of the optimizer."""
        if not self._fit or self._fit.epoch is None:
            return
        loop = self._fit.loop
        self.run.step(self._loss)
        state.epoch = self._fit.epoch + max(0, 1 - loop.machine.remaining_steps / loop.machine.clock.epoch_steps)
        control.should_epoch_stop |= not loop.machine.remaining_steps
        control.should_training_stop |= self.run.ended or state.global_step >= state.max_steps

    def on_train_end(self, args: TrainingArguments, *_: Any, **__: Any) -> None:
        """Ends the loop, with the global model."""
        if self._fit:
            self._fit.end()
            self._fit = None
            args.max_steps = self._own_max_steps


class _WithoutLength:
    """Batches whose length a `Trainer` does not know, so that it lets the run end each epoch."""

    def __init__(self, batches: Any) -> None:
        self._batches = batches

    def __iter__(self) -> Iterator[Any]:
        return iter(self._batches if self._batches.is_in_epoch else ())
