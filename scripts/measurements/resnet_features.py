"""Writes a pretrained ResNet-18's features of 10,000 training and 2,000 test images of CIFAR-10.

python resnet_features.py DIRECTORY_OF_BINARY_BATCHES OUTPUT
"""

import gzip
import sys
from pathlib import Path

import numpy as np
import torch
from transformers import ResNetModel

SIDE = 128
# Those of ImageNet's colour channels, with which the network was trained.
MEAN = torch.tensor([0.485, 0.456, 0.406])[:, None, None]
DEVIATION = torch.tensor([0.229, 0.224, 0.225])[:, None, None]
backbone = ResNetModel.from_pretrained("microsoft/resnet-18")


def features(name, count):
    path = Path(sys.argv[1], name)
    content = path.read_bytes() if path.exists() else gzip.decompress(Path(f"{path}.gz").read_bytes())
    rows = torch.tensor(np.frombuffer(content, np.uint8).reshape(-1, 1 + 3 * 32 * 32)[:count])
    images = (rows[:, 1:].reshape(-1, 3, 32, 32) / 255 - MEAN) / DEVIATION
    with torch.no_grad():
        batches = (torch.nn.functional.interpolate(each, SIDE, mode="bilinear") for each in images.split(50))
        pooled = torch.cat([backbone(batch).pooler_output.flatten(1) for batch in batches])
    # Each image's features get the mean 0 and the variance 1, which needs no statistics of other sites.
    return torch.nn.functional.layer_norm(pooled, pooled.shape[1:]), rows[:, 0].long()


torch.save({"train": features("data_batch_1.bin", 10_000), "test": features("test_batch.bin", 2_000)}, sys.argv[2])
