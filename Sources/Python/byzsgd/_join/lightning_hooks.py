"""The callback for both of Lightning's packages, which have the same classes under two names."""

from __future__ import annotations

import contextlib
import itertools
import math
from collections.abc import Callable, Iterator
from typing import Any

import torch

from .. import join
from .._errors import ProgramError
from .adapters import Fit, StepCount, replaced
from .joined_run import JoinedRun

# These end the training with the site's own average of the weights.
AVERAGING = {"StochasticWeightAveraging", "WeightAveraging"}
# The callbacks that a measurement does without: these would replace the global model, stop, or write files.
NOT_WHILE_MEASURING = {"Checkpoint", "EarlyStopping", "ProgressBar", *AVERAGING}


class Joining:
    """The hooks of `JoinCallback`. Lightning has no public way to replace a loader, or to set its counters."""

    def __init__(self, package: Any, options: dict[str, Any]) -> None:
        self._package = package
        self._options = options
        self._run: JoinedRun | None = None
        self._fit: Any = None
        self._join: Callable[[], None] | None = None
        # What this callback has changed in the trainer for one call of `fit`.
        self._changes = contextlib.ExitStack()

    @property
    def run(self) -> JoinedRun:
        """What `byzsgd.join` returned.

        Raises:
            ProgramError: `trainer.fit` has not come to the module's `setup`.
        """
        if self._join:
            self._join()
        if self._run is None:
            raise ProgramError("JoinCallback has not joined yet: use its run in train_dataloader, or after trainer.fit")
        return self._run

    def setup(self, trainer: Any, pl_module: Any, stage: str) -> None:
        """Arranges to join after the module is complete, and before it builds its schedules."""
        if stage != "fit":
            return
        make_optimizers = trainer.strategy.setup_optimizers

        def join_first(*arguments: Any) -> None:
            if self._join:
                self._join()
            make_optimizers(*arguments)

        self._join = lambda: self._begin_fit(trainer, pl_module)
        self._change(trainer.strategy, "setup_optimizers", join_first)

    def _begin_fit(self, trainer: Any, module: Any) -> None:
        self._join = None
        loaders = trainer.fit_loop.epoch_loop.val_loop._data_source.instance
        test = (lambda: self._test(trainer, module, loaders)) if trainer.enable_validation else None
        validate = (lambda: self._validate(trainer)) if trainer.enable_validation else None
        options: dict[str, Any] = {"test": test, "validate": validate, **self._options}
        self._run = join(module, **options)
        loop = self._run.loop
        if loop is None:
            return
        self._first_epoch = trainer.current_epoch
        count = (
            trainer.max_epochs - self._first_epoch
            if (trainer.max_epochs or -1) > 0 and trainer.max_steps <= 0
            else None
        )
        # With a limit of steps, the number of epochs would depend on the size of the site.
        self._has_epochs = count is not None or "epochs" in self._options
        self._fit = Fit(loop, count, trainer.accumulate_grad_batches)
        if trainer.max_steps > 0:
            loop.steps_alone = trainer.max_steps
        source = Source(trainer.fit_loop._data_source, self._fit, trainer, self._package)
        self._change(trainer.fit_loop, "_data_source", source)
        self._change(trainer, "limit_train_batches", 1.0)
        self._change(trainer.fit_loop, "max_epochs", self._first_epoch + self._fit.epochs)
        # With manual optimization, Lightning counts the steps of each optimizer, and the run counts batches.
        steps = trainer.global_step + self._fit.steps if module.automatic_optimization else -1
        self._change(trainer.fit_loop.epoch_loop, "max_steps", steps)

    def on_fit_start(self, trainer: Any, pl_module: Any) -> None:
        """Continues where a restarted worker was."""
        if not self._fit:
            return
        for name in AVERAGING & {kind.__name__ for each in trainer.callbacks for kind in type(each).__mro__}:
            self._fit.reject_own_model(f"the callback {name}")
        if trainer.ckpt_path:
            self._fit.loop.warn_of_own_resuming()
        for saver in trainer.checkpoint_callbacks:
            if getattr(saver, "dirpath", None):
                saver.dirpath = self.run.file(saver.dirpath)
        if not self._has_epochs and any(each.interval == "epoch" for each in trainer.lr_scheduler_configs):
            raise ProgramError(
                "with max_steps, the run has a single epoch, but a scheduler counts epochs: pass their number, as in "
                "JoinCallback(epochs=10)"
            )
        schedulers = [each.scheduler for each in trainer.lr_scheduler_configs]
        scaler = getattr(trainer.precision_plugin, "scaler", None)
        parts = [*trainer.optimizers, *schedulers, scaler, step_count(trainer), *stateful(trainer)]
        self._fit.begin(parts, trainer.early_stopping_callbacks)
        epochs = trainer.fit_loop.epoch_progress.current
        done = self._fit.epochs if self._fit.epoch is None else self._fit.epoch
        epochs.processed = self._first_epoch + done
        epochs.completed = epochs.processed
        self._steps = trainer.global_step

    def on_train_epoch_start(self, trainer: Any, pl_module: Any) -> None:
        """Begins the run's next epoch."""
        if self._fit:
            self._fit.next_epoch()
            self._fit.loader.accumulate = trainer.accumulate_grad_batches
            self._lengths = trainer.fit_loop.max_batches, trainer.val_check_batch

    def on_train_batch_start(self, trainer: Any, pl_module: Any, batch: Any, batch_idx: int) -> None:
        """Tells the trainer if this is the epoch's last batch, which comes early after missed steps."""
        if not self._fit or self._fit.loop.machine.remaining_steps > 1:
            return
        if (batch_idx + 1) % trainer.accumulate_grad_batches == 0 or self._fit.loader.is_at_end_of_pass:
            if trainer.val_check_batch == trainer.fit_loop.max_batches and trainer.check_val_every_n_epoch:
                trainer.val_check_batch = batch_idx + 1
            trainer.fit_loop.max_batches = batch_idx + 1

    def on_train_batch_end(self, trainer: Any, pl_module: Any, outputs: Any, batch: Any, batch_idx: int) -> None:
        """Counts a step of the optimizer, which can need several batches."""
        if not self._fit or trainer.global_step == self._steps and pl_module.automatic_optimization:
            return
        if not self.run.step(outputs.get("loss") if isinstance(outputs, dict) else outputs):
            trainer.should_stop = True
            trainer.fit_loop.min_epochs = 0
            trainer.fit_loop.epoch_loop.min_steps = None
        self._steps = trainer.global_step

    def on_train_epoch_end(self, trainer: Any, pl_module: Any) -> None:
        """Lets the next epoch have its full length."""
        if self._fit:
            trainer.fit_loop.epoch_loop.batch_progress.is_last_batch |= not self._fit.loop.machine.remaining_steps
            trainer.fit_loop.max_batches, trainer.val_check_batch = self._lengths

    def on_fit_end(self, trainer: Any, pl_module: Any) -> None:
        """Ends the loop, with the global model."""
        if self._fit:
            self._fit.end()
        self._fit = None
        self._changes.close()

    def _change(self, owner: Any, name: str, value: Any) -> None:
        self._changes.callback(setattr, owner, name, getattr(owner, name))
        setattr(owner, name, value)

    def _measuring_callbacks(self, trainer: Any) -> list[Any]:
        return [
            each
            for each in trainer.callbacks
            if each is not self and not NOT_WHILE_MEASURING & {kind.__name__ for kind in type(each).__mro__}
        ]

    def _validate(self, trainer: Any) -> dict[str, float]:
        """Validates in the middle of `fit`, which `trainer.validate` would end. No monitor or logger sees it."""
        metrics = type(trainer._logger_connector)(trainer)
        with (
            replaced(trainer, callbacks=self._measuring_callbacks(trainer), loggers=[], _logger_connector=metrics),
            replaced(trainer.state, stage=self._package.trainer.states.RunningStage.VALIDATING),
        ):
            results = trainer.fit_loop.epoch_loop.val_loop.run()
        return {name: value for each in results for name, value in each.items()}

    def _test(self, trainer: Any, module: Any, source: Any) -> dict[str, float]:
        """Validates with the script's own trainer, whose `fit` a server never continues."""
        trainer.callbacks = self._measuring_callbacks(trainer)
        trainer.loggers = []
        loaders = None if source is module or source is trainer.datamodule else source
        results = trainer.validate(module, loaders, datamodule=trainer.datamodule, verbose=False)
        return {name: value for each in results for name, value in each.items()}


class Source:
    """Replaces the trainer's source of training batches, whose other attributes it has."""

    def __init__(self, own: Any, fit: Fit, trainer: Any, package: Any) -> None:
        self._own = own
        self._fit = fit
        self._package = package
        self._limit = trainer.limit_train_batches
        self._ranks = trainer.world_size

    def __getattr__(self, name: str) -> Any:
        return getattr(self._own, name)

    def dataloader(self) -> Any:
        batches = self._own.dataloader()
        if isinstance(batches, (dict, list, tuple)):
            batches = self._package.utilities.CombinedLoader(batches, "max_size_cycle")
        if isinstance(batches, self._package.utilities.CombinedLoader):
            batches = Combined(batches)
        elif self._ranks > 1 and type(getattr(batches, "sampler", None)).__name__ in (
            "RandomSampler",
            "SequentialSampler",
        ):
            raise ProgramError("with several processes, give the training DataLoader a DistributedSampler")
        is_whole = isinstance(self._limit, float) and self._limit == 1
        self._fit.loader.batches = batches if is_whole else Limited(batches, self._limit)
        return self._fit.loader


class Combined:
    """The batches of a `CombinedLoader`, without the indices that it adds."""

    def __init__(self, loader: Any) -> None:
        self._loader = loader

    def __len__(self) -> int:
        return max(map(len, self._loader.flattened))

    def __iter__(self) -> Iterator[Any]:
        return (batch for batch, *_ in self._loader)


class Limited:
    """The first batches of each pass: a number of them, or a share."""

    def __init__(self, batches: Any, limit: float) -> None:
        self._batches = batches
        self._count = limit if isinstance(limit, int) else int(len(batches) * limit)

    def __len__(self) -> int:
        return int(min(self._count, len(self._batches) if hasattr(self._batches, "__len__") else math.inf))

    def __iter__(self) -> Iterator[Any]:
        return itertools.islice(self._batches, self._count)


def step_count(trainer: Any) -> Any:
    """The trainer's `global_step`, as a part."""
    epoch_loop = trainer.fit_loop.epoch_loop
    if not trainer.lightning_module.automatic_optimization:
        return epoch_loop.manual_optimization.optim_step_progress
    total = epoch_loop.automatic_optimization.optim_progress.optimizer.step.total
    return StepCount(lambda: total.completed, lambda count: setattr(total, "completed", count))


def stateful(trainer: Any) -> Iterator[Any]:
    """The callbacks that have a state, and their own modules, such as an average of the weights."""
    for callback in trainer.callbacks:
        if callback.state_dict():
            yield callback
        for value in vars(callback).values():
            if isinstance(value, torch.nn.Module) and value is not trainer.lightning_module:
                yield value
