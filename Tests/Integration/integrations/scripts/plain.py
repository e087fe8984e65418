"""A loop in plain PyTorch."""

import os

import torch
from common import BATCH, EPOCHS, count_batch, evaluate, examples, network, options, report
from torch import nn
from torch.optim import lr_scheduler
from torch.utils.data import DataLoader, DistributedSampler

import byzsgd

arguments = options(schedule=["none", "batch", "epoch"], precision=["32", "bf16-mixed", "64"], phases=["1", "2"])
model = network(arguments).to(torch.float64 if arguments.precision == "64" else torch.float32)
phases = [EPOCHS] if arguments.phases == "1" else [2, EPOCHS - 2]
model[0].requires_grad_(len(phases) == 1)
run = byzsgd.join(model, test=lambda: evaluate(model), epochs=EPOCHS, trained_later="0.*")

data = examples(arguments.examples, 0)
trained = model
sampler = None
if "RANK" in os.environ:
    torch.distributed.init_process_group("gloo")
    trained = nn.parallel.DistributedDataParallel(model)
    sampler = DistributedSampler(data)
loader = run.loader(DataLoader(data, BATCH, shuffle=not sampler, sampler=sampler), arguments.accumulate)
for epochs in phases:
    optimizer = torch.optim.AdamW(model.parameters(), 1e-2)
    scaler = torch.amp.GradScaler("cpu", enabled=arguments.precision == "bf16-mixed")
    if arguments.schedule == "batch":
        scheduler = lr_scheduler.OneCycleLR(optimizer, 0.03, total_steps=epochs * len(loader) // arguments.accumulate)
    else:
        scheduler = lr_scheduler.StepLR(optimizer, 2, 0.3 if arguments.schedule == "epoch" else 1)
    for epoch in run.epochs(epochs, optimizer, scheduler, scaler):
        model.train()
        if sampler:
            sampler.set_epoch(epoch)
        for number, (x, y) in enumerate(loader):
            count_batch()
            with torch.autocast("cpu", enabled=arguments.precision == "bf16-mixed"):
                loss = nn.functional.cross_entropy(trained(x.to(model[0].weight.dtype)), y)
            scaler.scale(loss).backward()
            if (number + 1) % arguments.accumulate == 0:
                scaler.step(optimizer)
                scaler.update()
                optimizer.zero_grad()
                if arguments.schedule == "batch":
                    scheduler.step()
                run.step(loss)
        if arguments.schedule == "epoch":
            scheduler.step()
    model.requires_grad_(True)
# The last rank reports, since it has never exchanged a model itself.
if not sampler or sampler.rank == sampler.num_replicas - 1:
    report(run, model, evaluate(model)[0])
