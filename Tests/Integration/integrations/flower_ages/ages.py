"""Sites whose patients differ in age, and have the same risk at each age. A client saves the global model's slope."""

import torch
from flwr.app import ArrayRecord, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
from flwr.serverapp import ServerApp
from flwr.serverapp.strategy import FedAvg
from torch.nn.functional import binary_cross_entropy_with_logits
from torch.utils.data import DataLoader, TensorDataset

import byzsgd.flower

EXAMPLES = 3000
MEAN_AGES = [-1.2, -1.2, 1.2, 1.2]

client = ClientApp()
server = ServerApp()


@client.train()
def train(message, context):
    site = context.node_config["partition-id"]
    random = torch.Generator().manual_seed(site)
    ages = torch.randn(EXAMPLES, generator=random) + MEAN_AGES[site]
    labels = (torch.rand(EXAMPLES, generator=random) < ages.sigmoid()).float()
    adjusted = byzsgd.flower.adjust(labels, classes=2)
    line = message.content["arrays"].to_torch_state_dict()["line"].requires_grad_()
    torch.save(line.detach()[0], "slope.pt")
    optimizer = torch.optim.SGD([line], 0.3)
    for inputs, targets in DataLoader(TensorDataset(ages, labels), 100, sampler=adjusted):
        optimizer.zero_grad()
        binary_cross_entropy_with_logits(adjusted(line[0] * inputs + line[1]), targets).backward()
        optimizer.step()
    reply = {"arrays": ArrayRecord({"line": line.detach()}), "metrics": MetricRecord({"num-examples": EXAMPLES})}
    return Message(RecordDict(reply), reply_to=message)


@server.main()
def main(grid, context):
    FedAvg(fraction_evaluate=0).start(grid, ArrayRecord({"line": torch.zeros(2)}), num_rounds=8)
