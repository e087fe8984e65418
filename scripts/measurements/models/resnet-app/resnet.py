"""A ResNet-18 with random weights. `python resnet.py` writes them to initial.npz."""

import numpy as np
import torch
from transformers import ResNetConfig, ResNetForImageClassification

CLASSES = 10


def make_network():
    config = ResNetConfig(layer_type="basic", depths=[2, 2, 2, 2], hidden_sizes=[64, 128, 256, 512], num_labels=CLASSES)
    return ResNetForImageClassification(config)


def arrays_of(network):
    return [tensor.numpy() for tensor in network.state_dict().values()]


if __name__ == "__main__":
    torch.manual_seed(1)
    np.savez("initial.npz", *arrays_of(make_network()))
