"""A loop with Accelerate."""

import torch
from accelerate import Accelerator
from common import BATCH, EPOCHS, count_batch, evaluate, examples, network, options, report
from torch.utils.data import DataLoader

import byzsgd

arguments = options(precision=["no", "bf16"])
accelerator = Accelerator(
    cpu=True, gradient_accumulation_steps=arguments.accumulate, mixed_precision=arguments.precision
)
model = network(arguments)
run = byzsgd.join(model, test=lambda: evaluate(model), epochs=EPOCHS)
optimizer = torch.optim.AdamW(model.parameters(), 1e-2)
loader = DataLoader(examples(arguments.examples, 0), BATCH, shuffle=True)
model, optimizer, loader = accelerator.prepare(model, optimizer, loader)
loader = run.loader(loader, arguments.accumulate)
steps = EPOCHS * -(-len(loader) // arguments.accumulate)
scheduler = accelerator.prepare(torch.optim.lr_scheduler.LinearLR(optimizer, 1, 0, steps))
for _ in run.epochs(EPOCHS, optimizer, scheduler):
    model.train()
    for x, y in loader:
        count_batch()
        with accelerator.accumulate(model):
            loss = torch.nn.functional.cross_entropy(model(x), y)
            accelerator.backward(loss)
            optimizer.step()
            scheduler.step()
            optimizer.zero_grad()
        if accelerator.sync_gradients:
            run.step(loss)
report(run, model, evaluate(model)[0])
