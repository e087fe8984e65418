"""The usual benchmarks of image classification: four data sets and four networks, trained from scratch.

images.yaml trains on MNIST. For another data set, name the directory with its published files:

    byzsgd simulate images.yaml --set data.path=$PWD/cifar-10-batches-bin -- --dataset cifar10

The program uses a GPU if there is one. We have tested it only on CPUs.
"""

import argparse
import gzip
import math
from collections import OrderedDict
from dataclasses import dataclass
from pathlib import Path

import torch
from torch import nn
from torch.nn import functional

import byzsgd

# Data sets


@dataclass
class Dataset:
    classes: int
    # Channels, height and width.
    shape: tuple
    # Of each channel of the training images, as shares of white.
    mean: tuple
    deviation: tuple
    # Whether the mirror image of an example has the same class.
    may_be_mirrored: bool = True


DATASETS = {
    "mnist": Dataset(10, (1, 28, 28), (0.1307,), (0.3081,), may_be_mirrored=False),
    "fashion-mnist": Dataset(10, (1, 28, 28), (0.286,), (0.353,)),
    "cifar10": Dataset(10, (3, 32, 32), (0.491, 0.482, 0.447), (0.247, 0.243, 0.262)),
    "cifar100": Dataset(100, (3, 32, 32), (0.507, 0.487, 0.441), (0.267, 0.256, 0.276)),
}

# The files of these two data sets have the same names and sizes. So they are told by their first labels.
FIRST_LABELS = {
    (5, 0, 4, 1, 9, 2): "mnist",
    (7, 2, 1, 0, 4, 1): "mnist",
    (9, 0, 0, 3, 0, 2): "fashion-mnist",
    (9, 2, 1, 1, 6, 1): "fashion-mnist",
}


def records(directory, pattern, size, header=0):
    """The records of `size` bytes in all files that match `pattern`, as rows. The files may be gzipped."""
    files = {path.name.removesuffix(".gz"): path for end in (".gz", "") for path in directory.glob(pattern + end)}
    if not files:
        problem = f"has no {pattern}" if directory.is_dir() else "is no directory"
        raise FileNotFoundError(
            f"{directory} {problem}: data.path must have the files of --dataset, for CIFAR its binary version"
        )
    parts = []
    for _, path in sorted(files.items()):
        content = gzip.decompress(path.read_bytes()) if path.suffix == ".gz" else path.read_bytes()
        if len(content) <= header or (len(content) - header) % size:
            raise ValueError(f"{path} does not consist of records of {size} bytes; it is damaged, or of other data")
        parts.append(torch.frombuffer(bytearray(content), dtype=torch.uint8, offset=header).reshape(-1, size))
    return torch.cat(parts)


def read(name, directory, part):
    """The images, as bytes, and the labels of the part `train` or `test`."""
    dataset = DATASETS[name]
    pixels = math.prod(dataset.shape)
    if name == "cifar10":
        rows = records(directory, {"train": "data_batch_[1-5].bin", "test": "test_batch.bin"}[part], 1 + pixels)
        images = rows[:, 1:]
        labels = rows[:, 0]
    elif name == "cifar100":
        # The first byte of a record is one of 20 coarse classes.
        rows = records(directory, f"{part}.bin", 2 + pixels)
        images = rows[:, 2:]
        labels = rows[:, 1]
    else:
        prefix = {"train": "train", "test": "t10k"}[part]
        images = records(directory, f"{prefix}-images?idx3-ubyte", pixels, header=16)
        labels = records(directory, f"{prefix}-labels?idx1-ubyte", 1, header=8)[:, 0]
        found = FIRST_LABELS.get(tuple(labels[:6].tolist()), name)
        if found != name:
            raise ValueError(f"{directory} has {found}, but --dataset is {name}; change data.path or --dataset")
    if len(labels) != len(images) or labels.max() >= dataset.classes:
        raise ValueError(f"the files in {directory} do not give each image one of {dataset.classes} classes")
    return images.reshape(-1, *dataset.shape), labels.long()


def standardized(dataset, images, labels):
    mean, deviation = (torch.tensor(values)[:, None, None] for values in (dataset.mean, dataset.deviation))
    return (images / 255 - mean) / deviation, labels


class Augmentation(nn.Module):
    """In training, shifts each image by up to an eighth of its side, and may mirror it. Gaps get the mean colour."""

    def __init__(self, mirrors):
        super().__init__()
        self.mirrors = mirrors

    def forward(self, images):
        if not self.training:
            return images
        side = images.shape[-1]
        margin = side // 8
        corners = torch.randint(2 * margin + 1, (len(images), 2)).tolist()
        padded = functional.pad(images, [margin] * 4)
        shifted = torch.stack([each[:, y : y + side, x : x + side] for each, (y, x) in zip(padded, corners)])
        if not self.mirrors:
            return shifted
        is_mirrored = torch.rand(len(images), 1, 1, 1, device=images.device) < 0.5
        return torch.where(is_mirrored, shifted.flip(-1), shifted)


# Networks


def lenet(channels, side, classes):
    """The network for MNIST in the papers on robust momentum, and ByzFL's `cnn_mnist`: 431,080 parameters there."""
    pooled_side = ((side - 4) // 2 - 4) // 2
    return nn.Sequential(
        nn.Conv2d(channels, 20, 5),
        nn.ReLU(),
        nn.MaxPool2d(2),
        nn.Conv2d(20, 50, 5),
        nn.ReLU(),
        nn.MaxPool2d(2),
        nn.Flatten(),
        nn.Linear(50 * pooled_side**2, 500),
        nn.ReLU(),
        nn.Linear(500, classes),
    )


def convnet(channels, side, classes):
    """The network for CIFAR of El-Mhamdi, Guerraoui and Rouault, ICLR 2021: 1,310,922 parameters for CIFAR-10."""

    def convolution(inputs, outputs):
        return nn.Conv2d(inputs, outputs, 3, padding=1), nn.ReLU(), nn.BatchNorm2d(outputs)

    def stage(inputs, outputs):
        return *convolution(inputs, outputs), *convolution(outputs, outputs), nn.MaxPool2d(2), nn.Dropout(0.25)

    hidden = 256 if classes > 10 else 128
    return nn.Sequential(
        *stage(channels, 64),
        *stage(64, 128),
        nn.Flatten(),
        nn.Linear(128 * (side // 4) ** 2, hidden),
        nn.ReLU(),
        nn.Dropout(0.25),
        nn.Linear(hidden, classes),
    )


def normalized_convolution(inputs, outputs, size, stride=1):
    convolution = nn.Conv2d(inputs, outputs, size, stride, padding=size // 2, bias=False)
    return nn.Sequential(convolution, nn.BatchNorm2d(outputs))


class Block(nn.Module):
    """Two convolutions beside a shortcut. If the block adds channels, it halves the height and the width."""

    def __init__(self, inputs, outputs):
        super().__init__()
        stride = 1 if inputs == outputs else 2
        self.change = nn.Sequential(
            normalized_convolution(inputs, outputs, 3, stride), nn.ReLU(), normalized_convolution(outputs, outputs, 3)
        )
        self.shortcut = nn.Identity() if stride == 1 else normalized_convolution(inputs, outputs, 1, stride)

    def forward(self, images):
        return torch.relu(self.change(images) + self.shortcut(images))


def resnet(channels, widths, classes):
    """`widths` has the channels after the first convolution, and after each block. Source: He et al., CVPR 2016."""
    return nn.Sequential(
        normalized_convolution(channels, widths[0], 3),
        nn.ReLU(),
        *map(Block, widths, widths[1:]),
        nn.AdaptiveAvgPool2d(1),
        nn.Flatten(),
        nn.Linear(widths[-1], classes),
    )


def small_resnet(channels, _, classes):
    """Small enough for a CPU: 76,818 parameters for CIFAR-10."""
    return resnet(channels, [8, 16, 32, 64], classes)


def resnet18(channels, _, classes):
    """In the usual form for small images, without pooling at the start: 11,173,962 parameters for CIFAR-10."""
    return resnet(channels, [64, 64, 64, 128, 128, 256, 256, 512, 512], classes)


NETWORKS = {"lenet": lenet, "convnet": convnet, "small-resnet": small_resnet, "resnet18": resnet18}


def model(dataset, network, augments):
    channels, side, _ = dataset.shape
    layers = OrderedDict(augmentation=Augmentation(dataset.may_be_mirrored)) if augments else OrderedDict()
    layers["network"] = network(channels, side, dataset.classes)
    return nn.Sequential(layers).to("cuda" if torch.cuda.is_available() else "cpu")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--dataset", choices=DATASETS, default="mnist")
    parser.add_argument("--network", choices=NETWORKS, default="lenet")
    parser.add_argument("--augment", action="store_true", help="shift and mirror the training images at random")
    options = parser.parse_args()
    dataset = DATASETS[options.dataset]

    def examples(node, part):
        return read(options.dataset, Path(node.path), part)

    byzsgd.train(
        lambda: model(dataset, NETWORKS[options.network], options.augment),
        functional.cross_entropy,
        data=lambda worker: standardized(dataset, *worker.share(examples(worker, "train"))),
        test=lambda server: standardized(dataset, *examples(server, "test")),
    )


if __name__ == "__main__":
    main()
