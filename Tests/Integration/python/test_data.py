"""Data of many types: rows, element types and batches."""

import errno
import os
import tempfile
import unittest
from unittest import mock

import numpy as np
import torch
from node import Failed, Node
from torch import nn
from torch.nn import functional
from torch.utils.data import DataLoader, Dataset, IterableDataset, Subset, TensorDataset, WeightedRandomSampler

import byzsgd
from byzsgd._model.examples import Examples

COUNT = 60


def rows(seed=1):
    """Rows of four numbers, and their sums."""
    x = np.random.default_rng(seed).normal(size=(COUNT, 4)).astype("float32")
    return x, x.sum(1, keepdims=True)


class Table:
    """The common interface of pandas and Polars, as far as the package uses it."""

    def __init__(self, values, columns="abcd"):
        self.values = values
        self.columns = list(columns)

    def to_numpy(self):
        return self.values

    def astype(self, kind):
        return Table(self.values.astype(kind), self.columns)

    def __getitem__(self, column):
        return self.values[:, self.columns.index(column)]


class Words(Dataset):
    """Texts of unequal length, with a label for long ones."""

    def __len__(self):
        return COUNT

    def __getitem__(self, row):
        return torch.arange(1 + row % 9), int(row % 9 > 4)


class Counter(nn.Module):
    def __init__(self):
        super().__init__()
        self.words = nn.Embedding(10, 8)
        self.output = nn.Linear(8, 2)

    def forward(self, words):
        return self.output(self.words(words).sum(1))


def padded(examples):
    texts, labels = zip(*examples)
    return nn.utils.rnn.pad_sequence(texts, batch_first=True), torch.tensor(labels)


def program(data, model=lambda: nn.Linear(4, 1), loss=functional.mse_loss, **options):
    return lambda: byzsgd.train(
        model, loss, data if callable(data) else lambda worker: data, lambda server: rows(99), **options
    )


class Forms(unittest.TestCase):
    def test_equal_data_train_equally(self):
        """The type of the data does not affect the training."""
        x, y = rows()
        forms = {
            "arrays": (x, y),
            "a list of arrays": [x, y],
            "tensors": (torch.tensor(x), torch.tensor(y)),
            "lists": (x.tolist(), y.tolist()),
            "64 bits": (x.astype("float64"), y.astype("float64")),
            "another byte order": (x.astype(">f4"), y.astype(">f4")),
            "backwards": (x[::-1].copy()[::-1], y[::-1].copy()[::-1]),
            "tables": (Table(x), Table(y, "y")),
            "tables of several types": (Table(x.astype(object)), Table(y.astype(object), "y")),
            "a data set": TensorDataset(torch.tensor(x), torch.tensor(y)),
            "a part of one": Subset(
                TensorDataset(torch.tensor(x[::-1].copy()), torch.tensor(y[::-1].copy())), range(COUNT - 1, -1, -1)
            ),
            "examples": [(x[row], y[row]) for row in range(COUNT)],
            "examples of 64 bits": [(x[row].astype(float), y[row].astype(float)) for row in range(COUNT)],
        }
        found = {}
        for name, data in forms.items():
            with self.subTest(name), Node(program(data)) as node:
                found[name] = node.train(20)
                self.assertTrue(np.allclose(found[name], found["arrays"], rtol=1e-5, atol=1e-6))
        self.assertEqual(len(found), len(forms))

    def test_shares_go_by_position(self):
        """Inputs and targets are matched by position, also for a table with labels."""
        x, y = rows()
        order = np.random.default_rng(3).permutation(COUNT)
        for data in (
            (x[order], y[order]),
            (Table(x[order]), Table(y[order], "y")),
            {"input": x[order], "target": torch.tensor(y[order])},
        ):
            worker = byzsgd.Worker(1, 3, 7, "")
            share = worker.share(data)
            inputs, targets = share.values() if isinstance(share, dict) else share
            self.assertEqual(len(inputs), COUNT // 3)
            np.testing.assert_allclose(inputs.sum(1, keepdims=True), np.asarray(targets), rtol=1e-5)

    def test_a_partition_without_shares(self):
        """A partition in the topology has no effect if the program does not call worker.share."""
        data = rows()
        for partition in ("classes", 1), ("sizes", 1.0):
            with self.subTest(partition), Node(program(data), workers=2, partition=partition) as node:
                self.assertRaisesRegex(
                    Failed,
                    f"'{partition[0]}' in the topology, but data\\(worker\\) does not call worker.share",
                    node.train,
                    1,
                )
        for source, partition in (data, ("own", 0)), (lambda worker: worker.share(rows()), ("sizes", 1.0)):
            with self.subTest(partition), Node(program(source), workers=2, partition=partition) as node:
                node.train(3)

    def test_integers(self):
        """Classes of any integer type, and integer inputs for layers that need floats."""
        x = np.round(10 * rows()[0])
        classes = np.arange(COUNT) % 3
        expected = None
        for inputs in "float32", "int64", "int16":
            for target in "int64", "int32", "uint8", "uint16":

                def model():
                    return nn.Linear(4, 3)

                data = (x.astype(inputs), classes.astype(target))
                with self.subTest((inputs, target)), Node(program(data, model, functional.cross_entropy)) as node:
                    trained = node.train(5, 0.01)
                    expected = trained if expected is None else expected
                    np.testing.assert_array_equal(trained, expected)
        # Boolean targets as numbers.
        with Node(program((x, (classes > 0)[:, None]), loss=functional.binary_cross_entropy_with_logits)) as node:
            node.train(5, 0.01)

    def test_dictionaries(self):
        class Model(nn.Module):
            def __init__(self):
                super().__init__()
                self.layer = nn.Linear(4, 1)

            def forward(self, x, y):
                return self.layer(x)

        x, y = rows()
        with Node(
            program({"x": x, "y": y}, Model, lambda output, batch: functional.mse_loss(output, batch["y"]))
        ) as node:
            trained = node.train(20)
        with Node(program((x, y))) as node:
            np.testing.assert_allclose(trained, node.train(20), rtol=1e-5, atol=1e-6)

    def test_texts_of_unequal_length(self):
        data = Words(), [(torch.arange(1 + row % 9), row % 9 > 4) for row in range(COUNT)]
        data += (([list(range(1 + row % 9)) for row in range(COUNT)], [int(row % 9 > 4) for row in range(COUNT)]),)
        for each, collate in zip(
            data, (padded, padded, lambda examples: padded([(torch.tensor(text), label) for text, label in examples]))
        ):
            with (
                Node(program(each, Counter, functional.cross_entropy)) as node,
                self.assertRaisesRegex(Failed, "collate="),
            ):
                node.train(1)
            with Node(program(each, Counter, functional.cross_entropy, collate=collate)) as node:
                start = node.gradient(node.start())[1]
                self.assertLess(node.gradient(node.train(100))[1], start / 2)

    def test_loaders(self):
        """Batches have the DataLoader's order. Each epoch has another one if it shuffles."""
        x = np.arange(COUNT, dtype="float32")[:, None]

        def batches(loader, steps, **options):
            # The loss is the mean of the batch, and each number occurs once.
            with Node(
                program(loader, lambda: nn.Linear(1, 1), lambda output, target: (target + 0 * output).mean(), **options)
            ) as node:
                start = node.start()
                return [node.gradient(start, step)[1] for step in steps]

        def loader(**options):
            return DataLoader(TensorDataset(torch.tensor(x), torch.tensor(x)), batch_size=20, **options)

        self.assertEqual(batches(loader(), range(4)), [9.5, 29.5, 49.5, 9.5])
        # A worker that starts in the middle gets the same batches.
        shuffled = batches(loader(shuffle=True), range(6))
        self.assertEqual(batches(loader(shuffle=True), range(4, 6)), shuffled[4:])
        self.assertAlmostEqual(sum(shuffled[:3]), 3 * 29.5, 3)
        self.assertNotEqual(shuffled[:3], shuffled[3:])
        seldom = WeightedRandomSampler([1.0] * 20 + [0.0] * 40, 40)
        self.assertTrue(all(value < 20 for value in batches(loader(sampler=seldom), range(4))))
        self.assertEqual(len(set(batches(loader(sampler=seldom), range(4)))), 4)

    def test_a_loader_as_test_set(self):
        """It is evaluated on its own batches."""
        x, y = rows()
        loader = DataLoader(TensorDataset(torch.tensor(x), torch.tensor(y)), batch_sampler=[[0, 1], [2, 3]])
        with Node(
            lambda: byzsgd.train(
                lambda: nn.Linear(4, 1), functional.mse_loss, lambda worker: (x, y), lambda server: loader
            )
        ) as node:
            some = node.evaluate(node.start())["loss"]
        with Node(
            lambda: byzsgd.train(
                lambda: nn.Linear(4, 1), functional.mse_loss, lambda worker: (x, y), lambda server: (x[:4], y[:4])
            )
        ) as node:
            self.assertAlmostEqual(node.evaluate(node.start())["loss"], some, 5)

    def test_packed_sequences(self):
        """Also other batches with their own method `to`."""

        class Packed(nn.Module):
            def __init__(self):
                super().__init__()
                self.layer = nn.GRU(1, 4, batch_first=True)
                self.output = nn.Linear(4, 2)

            def forward(self, texts):
                return self.output(self.layer(texts)[1][0])

        def packed(examples):
            texts, labels = zip(*examples)
            return nn.utils.rnn.pack_sequence(
                [text.float()[:, None] for text in texts], enforce_sorted=False
            ), torch.tensor(labels)

        with Node(program(Words(), Packed, functional.cross_entropy, collate=packed)) as node:
            node.train(3)

    def test_chunks_of_equal_length(self):
        """A list of chunks is a data set, not a table."""
        chunks = [torch.arange(33) % 10 for _ in range(50)]

        def shifted(examples):
            words = torch.stack(examples)
            return words[:, :-1], words[:, 1:]

        def loss(output, target):
            assert output.shape == (4, 32, 10)
            return functional.cross_entropy(output.flatten(0, 1), target.flatten())

        with Node(
            program(
                lambda worker: DataLoader(chunks, batch_size=4, collate_fn=shifted), lambda: nn.Embedding(10, 10), loss
            )
        ) as node:
            node.train(3)

    def test_rejected_data(self):
        class Endless(IterableDataset):
            def __iter__(self):
                return iter([])

        x, y = rows()
        for data, problem in [
            ((x[1:], y), "59 and 60 rows"),
            (lambda worker: worker.share((x[1:], y)), "59 and 60 rows"),
            (x, "return \\(inputs, targets\\)"),
            (Table(x), "return \\(inputs, targets\\)"),
            ([x[0], x[1][0]], "must be \\(input, target\\) or a dictionary"),
            ((x, np.array(["yes", "no"] * 30)), "the targets are texts"),
            ((x,), "return \\(inputs, targets\\)"),
            ([], "no examples"),
            ((x[:0], y[:0]), "no examples"),
            (iter([]), "with a length"),
            (Endless(), "with a length"),
            (DataLoader(Endless()), "IterableDataset"),
            (DataLoader(TensorDataset(torch.tensor(x)), batch_size=None), "batch_size=None"),
            (lambda worker: worker.share(DataLoader(TensorDataset(torch.tensor(x)))), "worker.share takes a data set"),
            (
                (Table(np.array([["1", "x", "3", "4"]] * COUNT, dtype=object)), y),
                "other values than numbers in the columns",
            ),
        ]:
            with self.subTest(problem), Node(program(data)) as node, self.assertRaisesRegex(Failed, problem):
                node.train(1)


class Disk(Dataset):
    """Examples that cannot be read while `fails(row)` is true."""

    def __init__(self, fails):
        self.fails = fails
        self.rows = rows()

    def __len__(self):
        return COUNT

    def __getitem__(self, row):
        if self.fails(row):
            raise OSError(errno.EIO, os.strerror(errno.EIO))
        return self.rows[0][row], self.rows[1][row]


class Spoiled(unittest.TestCase):
    """Unusable examples are skipped and logged, and the others are used."""

    def check(self, data, names, model=lambda: nn.Linear(4, 1), **options):
        with Node(program(data, model, **options), batch=16) as node:
            trained = node.train(100)
            self.assertTrue(np.isfinite(trained).all())
            for name in names:
                self.assertIn(name, node.printed())
            self.assertLess(node.evaluate(trained)["loss"], 0.1)

    def test_an_empty_cell(self):
        x, y = rows()
        x[7, 2] = np.nan
        y[9] = np.inf
        names = (
            "data(worker) for worker-0: skipping example 7, which holds nan in part 1 at [2]",
            "example 9, which holds inf in part 2",
        )
        self.check((x, y), names)
        self.check([(x[row], y[row]) for row in range(COUNT)], names)
        # Running means and optimizers are not affected.
        self.check((x, y), names, lambda: nn.Sequential(nn.Linear(4, 1), nn.BatchNorm1d(1)))
        self.check((x, y), names, optimizer=lambda parameters: torch.optim.Adam(parameters, 0.1))

    def test_a_small_batch_keeps_its_size(self):
        """Batch normalisation needs more than one example."""
        x, y = rows()
        x[::10] = np.nan
        with Node(program((x, y), lambda: nn.Sequential(nn.BatchNorm1d(4), nn.Linear(4, 1))), batch=2) as node:
            self.assertTrue(np.isfinite(node.train(50)).all())

    def test_a_model_that_handles_missing_values(self):
        class Filled(nn.Linear):
            def forward(self, x):
                return super().forward(x.nan_to_num())

        x, y = rows()
        x[7, 2] = np.nan
        with Node(program((x, y), lambda: Filled(4, 1)), batch=16) as node:
            self.assertTrue(np.isfinite(node.train(20)).all())
            self.assertEqual(node.printed(), "")

    def test_an_unreadable_file(self):
        x, y = rows()

        class Files(Dataset):
            def __init__(self, bad):
                self.bad = bad

            def __len__(self):
                return COUNT

            def __getitem__(self, row):
                if row in self.bad:
                    raise OSError("image file is truncated")
                return x[row], y[row]

        self.check(Files({3}), ["example 3, which cannot be read (OSError: image file is truncated)"])
        with Node(program(Files(range(COUNT)))) as node, self.assertRaisesRegex(Failed, "image file is truncated"):
            node.train(10)

    def test_too_many_unusable_examples(self):
        x, y = rows()
        some = np.where(np.arange(COUNT)[:, None] % 5, x, np.nan)
        for data, problem in [
            ((x * np.nan, y), "holds nan in part 1 at .0., and most others cannot be used either"),
            ((x[:1] * np.nan, y[:1]), "most others cannot be used either"),
            ((some, y), "7 of 60 examples cannot be used, which is more than 10%"),
            (Disk(lambda row: row % 5 == 0), "7 of 60 examples .* cannot be read .OSError"),
        ]:
            with self.subTest(problem), Node(program(data)) as node, self.assertRaisesRegex(Failed, problem):
                node.train(40)

    def test_a_disk_that_fails_for_a_while(self):
        """The batch is the same as without the failure."""
        pauses = []
        examples = Examples(Disk(lambda row: False), "data")
        examples.at([0], replaces=True)
        examples.data.fails = lambda row: len(pauses) < 3
        with mock.patch("time.sleep", pauses.append):
            self.assertEqual(examples.at([5, 6], replaces=True)[1].tolist(), [5, 6])
            self.assertEqual((len(pauses), examples.skipped), (3, set()))
            examples.data.fails = lambda row: True
            with self.assertRaisesRegex(byzsgd.ProgramError, "no example can be read .*Input/output error.*120 s"):
                examples.at([5, 6], replaces=True)

    def test_a_skipped_example_is_tried_again(self):
        examples = Examples(Disk(lambda row: row == 5), "data")
        self.assertEqual(examples.compute([5, 6], len, bool)[0], 1)
        self.assertEqual(examples.skipped, {5})
        examples.data.fails = lambda row: False
        self.assertEqual(examples.compute([5, 6], len, bool)[0], 2)
        self.assertEqual(examples.skipped, set())

    def test_a_bad_step_is_not_blamed_on_missing_values(self):
        """The model handles them, and the loss is not finite for another reason."""
        x, y = rows()
        for step in 1, 2:
            examples = Examples((np.where(np.arange(COUNT)[:, None] % step, x, np.nan), y), "data")
            for is_good in True, False, True:
                self.assertEqual(examples.compute(range(20), lambda _: is_good, bool, replaces=True), (20, is_good))
            self.assertEqual(examples.skipped, set())

    def test_a_test_set_with_an_empty_cell(self):
        x, y = rows(99)
        x[5, 0] = np.nan
        with Node(
            lambda: byzsgd.train(
                lambda: nn.Linear(4, 1), functional.mse_loss, lambda worker: rows(), lambda server: (x, y)
            )
        ) as node:
            self.assertLess(node.evaluate(node.train(200))["loss"], 0.01)
            self.assertIn("test(server): skipping example 5, which holds nan in part 1 at [0]", node.printed())


class Turns(unittest.TestCase):
    def test_without_locks(self):
        with mock.patch("fcntl.lockf", side_effect=OSError(errno.ENOLCK, "No locks available")):
            node = Node(program(lambda worker: rows()))
        with node:
            node.train(1)
            self.assertIn("may prepare their data at the same time", node.printed())

    def test_one_prepares_before_the_others(self):
        """Otherwise, a process could read the file while another one writes it."""
        with tempfile.TemporaryDirectory() as directory:
            path = os.path.join(directory, "download")

            def data(worker):
                if not os.path.exists(path):
                    with open(path, "wb", buffering=0) as file:
                        for _ in range(1000):
                            file.write(rows()[0].tobytes())
                with open(path, "rb") as file:
                    assert len(file.read()) == 1000 * 16 * COUNT, "half a file"
                return rows()

            nodes = [Node(program(data), workers=4, path=directory) for _ in range(4)]
            starts = [node.start() for node in nodes]
            for index, node in enumerate(nodes):
                node.begin_gradient(starts[index], worker=index)
            try:
                for node in nodes:
                    node.answer()
            finally:
                for node in nodes:
                    node.close()
