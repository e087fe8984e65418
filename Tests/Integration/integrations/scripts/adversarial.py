"""Two models with an optimizer each."""

import torch
from common import BATCH, EPOCHS, VALID, count_batch, examples, options, report
from torch import nn
from torch.nn.functional import softplus
from torch.utils.data import DataLoader

import byzsgd


def distance():
    with torch.no_grad():
        made = generator(torch.randn(400, 4, generator=torch.Generator().manual_seed(2)))
    return (made.mean(0) - VALID.tensors[0].mean(0)).square().mean().item()


arguments = options()
torch.manual_seed(0)
generator = nn.Linear(4, 8)
critic = nn.Sequential(nn.Linear(8, 16), nn.ReLU(), nn.Linear(16, 1))
run = byzsgd.join([generator, critic], test=distance)
loader = run.loader(DataLoader(examples(arguments.examples, 0), BATCH, shuffle=True))
optimizers = [torch.optim.Adam(part.parameters(), 3e-3) for part in (critic, generator)]
for _ in run.epochs(EPOCHS, *optimizers):
    for x, _ in loader:
        count_batch()
        made = generator(torch.randn(len(x), 4))
        optimizers[0].zero_grad()
        (softplus(-critic(x)).mean() + softplus(critic(made.detach())).mean()).backward()
        optimizers[0].step()
        optimizers[1].zero_grad()
        softplus(-critic(made)).mean().backward()
        optimizers[1].step()
        run.step()
report(run, nn.ModuleList([generator, critic]), distance())
