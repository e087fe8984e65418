"""`python client.py ADDRESS SITE`: a Flower client that trains on one batch of generated images in each round."""

import sys

import torch
from flwr.client import NumPyClient, start_client
from resnet import CLASSES, arrays_of, make_network

BATCH_SIZE = 8
IMAGE_SHAPE = 3, 32, 32


class Client(NumPyClient):
    def __init__(self, site):
        self.network = make_network()
        self.optimizer = torch.optim.SGD(self.network.parameters(), lr=0.01)
        self.generator = torch.Generator().manual_seed(site)

    def fit(self, parameters, config):
        tensors = map(torch.from_numpy, parameters)
        self.network.load_state_dict(dict(zip(self.network.state_dict(), tensors, strict=True)))
        images = torch.randn(BATCH_SIZE, *IMAGE_SHAPE, generator=self.generator)
        labels = torch.randint(CLASSES, [BATCH_SIZE], generator=self.generator)
        self.optimizer.zero_grad()
        self.network(images, labels=labels).loss.backward()
        self.optimizer.step()
        return arrays_of(self.network), BATCH_SIZE, {}


if __name__ == "__main__":
    start_client(server_address=sys.argv[1], client=Client(site=int(sys.argv[2])).to_client())
