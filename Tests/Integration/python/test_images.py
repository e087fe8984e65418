"""The example for image benchmarks reads the published formats, and has the published networks."""

import gzip
import json
import runpy
import subprocess
import sys
import types
from pathlib import Path

import pytest
import torch

ROOT = Path(__file__).resolve().parents[3]
EXAMPLE = ROOT / "topologies/examples/images"
images = types.SimpleNamespace(**runpy.run_path(str(EXAMPLE / "images.py")))


def record(*labels):
    """An image of CIFAR whose red, green and blue are its last label, 1 and 2."""
    return bytes([*labels, *[labels[-1]] * 1024, *[1] * 1024, *[2] * 1024])


@pytest.fixture
def cifar100(tmp_path):
    for name, count in ("train.bin", 300), ("test.bin", 100):
        (tmp_path / name).write_bytes(b"".join(record(index % 20, index % 100) for index in range(count)))
    return tmp_path


def test_cifar100_has_its_fine_labels(cifar100):
    pixels, labels = images.read("cifar100", cifar100, "test")
    assert labels.tolist() == list(range(100))
    assert pixels[57, :, 31, 31].tolist() == [57, 1, 2]


def test_each_batch_of_cifar10_counts_once(tmp_path):
    (tmp_path / "data_batch_1.bin").write_bytes(record(3))
    (tmp_path / "data_batch_1.bin.gz").write_bytes(gzip.compress(record(3)))
    (tmp_path / "data_batch_2.bin.gz").write_bytes(gzip.compress(record(9)))
    pixels, labels = images.read("cifar10", tmp_path, "train")
    assert labels.tolist() == [3, 9]
    assert pixels[1, :, 0, 0].tolist() == [9, 1, 2]


def test_mnist_is_standardized():
    pixels, labels = images.standardized(
        images.DATASETS["mnist"], *images.read("mnist", ROOT / "Datasets/mnist", "test")
    )
    assert labels[:3].tolist() == [7, 2, 1]
    assert [float(pixels.mean()), float(pixels.std())] == pytest.approx([0, 1], abs=0.02)


@pytest.mark.parametrize("part", ["train", "test"])
def test_mnist_does_not_pass_for_fashion_mnist(part):
    with pytest.raises(ValueError, match="has mnist, but --dataset is fashion-mnist"):
        images.read("fashion-mnist", ROOT / "Datasets/mnist", part)


@pytest.mark.parametrize(
    "name, content, message",
    [
        ("test_batch", record(1), "has no test_batch.bin.*binary version"),
        ("test_batch.bin", record(1)[:-1], "test_batch.bin does not consist of records of 3073 bytes"),
        ("test_batch.bin", b"", "test_batch.bin does not consist"),
        ("test_batch.bin", record(10), "one of 10 classes"),
    ],
    ids=["pickled", "cut off", "empty", "label"],
)
def test_wrong_files_are_named(tmp_path, name, content, message):
    (tmp_path / name).write_bytes(content)
    with pytest.raises((FileNotFoundError, ValueError), match=message):
        images.read("cifar10", tmp_path, "test")


@pytest.mark.parametrize(
    "network, dataset, parameters",
    [
        ("lenet", "mnist", 431_080),
        ("convnet", "cifar10", 1_310_922),
        ("small-resnet", "cifar10", 76_818),
        ("resnet18", "cifar10", 11_173_962),
    ],
)
def test_networks(network, dataset, parameters):
    for name, each in images.DATASETS.items():
        model = images.model(each, images.NETWORKS[network], augments=True).cpu()
        assert model(torch.zeros(2, *each.shape)).shape == (2, each.classes)
        if name == dataset:
            assert sum(tensor.numel() for tensor in model.parameters()) == parameters


@pytest.mark.parametrize("mirrors, columns", [(False, range(2, 7)), (True, [*range(2, 7), *range(9, 14)])])
def test_augmentation_moves_each_image_in_training_only(mirrors, columns):
    torch.manual_seed(0)
    dots = torch.zeros(2000, 1, 16, 16)
    dots[:, 0, 8, 4] = 1
    augmentation = images.Augmentation(mirrors)
    positions = {tuple(position) for position in augmentation(dots).nonzero()[:, 2:].tolist()}
    assert positions == {(row, column) for row in range(6, 11) for column in columns}
    assert torch.equal(augmentation.eval()(dots), dots)


def test_a_run_on_cifar100(cifar100):
    fields = f"data.path={cifar100}", "training.steps=2", "faults={}"
    fields += "servers={count: 1, byzantine: 0}", "workers={count: 2, byzantine: 0}"
    program = Path(sys.executable).with_name("byzsgd")
    command = [program, "simulate", EXAMPLE / "images.yaml", "--json", *(f"--set={field}" for field in fields)]
    command += ["--", "--dataset", "cifar100", "--network", "small-resnet", "--augment"]
    summary = json.loads(subprocess.check_output(command, cwd=cifar100))
    assert summary["outcome"] == "completed"
    assert [worker["training_examples"] for worker in summary["workers"]] == [150, 150]
