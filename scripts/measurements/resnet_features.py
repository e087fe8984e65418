"""Writes a pretrained ResNet-18's features of 10,000 training and 2,000 test images of CIFAR-10.

python resnet_features.py DIRECTORY_OF_BINARY_BATCHES OUTPUT
"""

import gzip
import sys
from pathlib import Path

import numpy as np
import timm
import torch

SIDE = 128
backbone = timm.create_model("resnet18.a1_in1k", pretrained=True, num_classes=0).eval()
mean, deviation = (torch.tensor(backbone.pretrained_cfg[key])[:, None, None] for key in ("mean", "std"))


def features(name, count):
    path = Path(sys.argv[1], name)
    content = path.read_bytes() if path.exists() else gzip.decompress(Path(f"{path}.gz").read_bytes())
    rows = torch.tensor(np.frombuffer(content, np.uint8).reshape(-1, 1 + 3 * 32 * 32)[:count])
    images = (rows[:, 1:].reshape(-1, 3, 32, 32) / 255 - mean) / deviation
    with torch.no_grad():
        parts = [backbone(torch.nn.functional.interpolate(each, SIDE, mode="bilinear")) for each in images.split(50)]
    return torch.cat(parts), rows[:, 0].long()


torch.save({"train": features("data_batch_1.bin", 10_000), "test": features("test_batch.bin", 2_000)}, sys.argv[2])
