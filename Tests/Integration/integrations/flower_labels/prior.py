"""A model without inputs, which learns how frequent two classes are. A client saves what it has learnt in its round."""

import torch
from flwr.app import ArrayRecord, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
from flwr.serverapp import ServerApp
from flwr.serverapp.strategy import FedAvg
from torch.utils.data import DataLoader

import byzsgd.flower

EXAMPLES = 8000
SHARES = [0.1, 0.2, 0.4, 0.5]

client = ClientApp()
server = ServerApp()


@client.train()
def train(message, context):
    labels = (torch.arange(EXAMPLES) < EXAMPLES * SHARES[context.node_config["partition-id"]]).long()
    adjusted = byzsgd.flower.adjust(labels, classes=2)
    logits = message.content["arrays"].to_torch_state_dict()["logits"].requires_grad_()
    optimizer = torch.optim.SGD([logits], 1)
    for targets in DataLoader(labels, 800, sampler=adjusted):
        optimizer.zero_grad()
        torch.nn.functional.cross_entropy(adjusted(logits.expand(len(targets), 2)), targets).backward()
        optimizer.step()
    torch.save(logits.detach().softmax(0)[1], "share.pt")
    reply = {"arrays": ArrayRecord({"logits": logits.detach()}), "metrics": MetricRecord({"num-examples": EXAMPLES})}
    return Message(RecordDict(reply), reply_to=message)


@server.main()
def main(grid, context):
    FedAvg(fraction_evaluate=0).start(grid, ArrayRecord({"logits": torch.zeros(2)}), num_rounds=4)
