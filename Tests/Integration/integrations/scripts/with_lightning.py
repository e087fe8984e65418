"""Lightning's Trainer, from either of its packages."""

import importlib

import torch
from common import BATCH, EPOCHS, VALID, count_batch, evaluate, examples, network, options, report
from torch.optim import lr_scheduler
from torch.utils.data import DataLoader

arguments = options(
    package=["lightning", "pytorch_lightning"],
    schedule=["epoch", "batch", "plateau"],
    precision=["32-true", "bf16-mixed", "bf16-true", "64-true"],
    keep=["last", "average"],
    phases=["1", "2"],
)
lightning = importlib.import_module({"lightning": "lightning.pytorch"}.get(arguments.package, arguments.package))
join = importlib.import_module(f"byzsgd.{arguments.package}").JoinCallback(epochs=EPOCHS)


class Data(lightning.LightningDataModule):
    """Only its hook makes the inputs right."""

    def train_dataloader(self):
        x, y = join.run.worker.share(examples(arguments.examples, 0).tensors)
        return DataLoader(torch.utils.data.TensorDataset(8 * x, y), BATCH, shuffle=True)

    def val_dataloader(self):
        return DataLoader(torch.utils.data.TensorDataset(8 * VALID.tensors[0], VALID.tensors[1]), 200)

    def on_after_batch_transfer(self, batch, _):
        return batch[0] / 8, batch[1]


class Model(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.net = network(arguments)

    def training_step(self, batch, _):
        count_batch()
        return torch.nn.functional.cross_entropy(self.net(batch[0]), batch[1])

    def validation_step(self, batch, _):
        self.log("val_loss", torch.nn.functional.cross_entropy(self.net(batch[0]).float(), batch[1]))

    def configure_optimizers(self):
        optimizer = torch.optim.AdamW(self.parameters(), 1e-2)
        if arguments.schedule == "batch":
            scheduler = lr_scheduler.OneCycleLR(optimizer, 0.03, total_steps=self.trainer.estimated_stepping_batches)
            return [optimizer], [{"scheduler": scheduler, "interval": "step"}]
        if arguments.schedule == "plateau":
            scheduler = lr_scheduler.ReduceLROnPlateau(optimizer, patience=0, threshold=0.1)
            return [optimizer], [{"scheduler": scheduler, "monitor": "val_loss"}]
        return [optimizer], [lr_scheduler.StepLR(optimizer, 2, 0.3)]


model = Model()
for epochs in [EPOCHS] if arguments.phases == "1" else [2, EPOCHS - 2]:
    callbacks = [join, lightning.callbacks.ModelCheckpoint("checkpoints", monitor="val_loss")]
    if arguments.keep == "average":
        callbacks.append(lightning.callbacks.EMAWeightAveraging(decay=0.95))
    trainer = lightning.Trainer(
        max_epochs=epochs,
        accumulate_grad_batches=arguments.accumulate,
        precision=arguments.precision,
        accelerator="cpu",
        logger=False,
        enable_progress_bar=False,
        callbacks=callbacks,
    )
    trainer.fit(model, Data())
report(join.run, model, evaluate(model.net)[0])
