"""The network of the default job, for ../inversion.py. It notes which images the workers read."""

import os

import mnist
import torch
from torch import nn

import byzsgd


class ObservedImages(torch.utils.data.Dataset):
    """A worker's share of MNIST. Each read appends the worker and the image's index to the file `reads`."""

    def __init__(self, worker):
        self.worker = worker.index
        self.images, self.labels = mnist.read(worker.path, "train")
        self.indices = range(worker.index, len(self.labels), worker.count)

    def __len__(self):
        return len(self.indices)

    def __getitem__(self, row):
        index = self.indices[row]
        with open(os.path.join(os.environ["RECORDING"], "reads"), "a") as file:
            print(self.worker, index, file=file)
        return mnist.normalised(self.images[index]), self.labels[index]


def model():
    return nn.Sequential(nn.Flatten(), nn.Linear(28 * 28, 100), nn.ReLU(), nn.Linear(100, 10))


def test(server):
    images, labels = mnist.read(server.path, "t10k")
    return mnist.normalised(images), labels


byzsgd.train(model, nn.functional.cross_entropy, data=ObservedImages, test=test)
