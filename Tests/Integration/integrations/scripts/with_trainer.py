"""Hugging Face's Trainer."""

import torch
from common import BATCH, EPOCHS, VALID, count_batch, evaluate, examples, network, options, report
from transformers import Trainer, TrainingArguments

from byzsgd.transformers import JoinCallback


class Model(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.net = network(arguments)

    def forward(self, x, labels):
        if self.training:
            count_batch()
        output = self.net(x)
        return {"loss": torch.nn.functional.cross_entropy(output, labels), "logits": output}


def collate(rows):
    return dict(zip(("x", "labels"), torch.utils.data.default_collate(rows)))


arguments = options(precision=["32", "bf16"], keep=["last", "best"], length=["epochs", "steps", "phases"])
model = Model()
keeps_best = arguments.keep == "best"
for epochs in [2, EPOCHS - 2] if arguments.length == "phases" else [EPOCHS]:
    settings = TrainingArguments(
        "results",
        num_train_epochs=epochs,
        max_steps=90 if arguments.length == "steps" else -1,
        per_device_train_batch_size=BATCH,
        per_device_eval_batch_size=400,
        gradient_accumulation_steps=arguments.accumulate,
        learning_rate=0.01,
        warmup_steps=5,
        bf16=arguments.precision == "bf16",
        eval_strategy="epoch" if keeps_best else "no",
        save_strategy="epoch" if keeps_best else "no",
        load_best_model_at_end=keeps_best,
        report_to=[],
        use_cpu=True,
        dataloader_pin_memory=False,
    )
    trainer = Trainer(model, settings, collate, examples(arguments.examples, 0), VALID)
    join = JoinCallback(trainer, epochs=EPOCHS)
    trainer.add_callback(join)
    trainer.train()
report(join.run, model, evaluate(model.net)[0])
