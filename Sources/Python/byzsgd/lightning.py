"""Lightning's `Trainer` in a run: `Trainer(callbacks=[JoinCallback()])`."""

from __future__ import annotations

from typing import Any

import lightning.pytorch

from ._join.lightning_hooks import Joining
from ._versions import check_version

check_version(lightning)


class JoinCallback(Joining, lightning.pytorch.Callback):
    """Lets a Lightning `Trainer` take part in the run that started this program. Outside of a run, it changes nothing.

    Servers run the program only until the model is set up, and evaluate models with `trainer.validate`: what this logs
    as `val_loss` and `val_acc` are the loss and the accuracy. The run decides `max_steps`, and its steps are divided
    into `max_epochs` epochs. After `trainer.fit()`, the model is the global one.

    Args:
        **options: Arguments of `byzsgd.join`, such as `local` and `trained_later`. Several calls of `fit` need
            `epochs`. Workers validate with `validation_step`, unless `validate` is another function or None.

    Attributes:
        run (byzsgd.JoinedRun): What `byzsgd.join` returned. Use it in `train_dataloader` or after `trainer.fit`; before
            the module's `setup`, it raises a `byzsgd.ProgramError`.

    Examples:
        ```python
        trainer = Trainer(max_epochs=5, callbacks=[JoinCallback()])
        trainer.fit(module, training_loader, validation_loader)
        ```
    """

    def __init__(self, **options: Any) -> None:
        super().__init__(lightning.pytorch, options)
