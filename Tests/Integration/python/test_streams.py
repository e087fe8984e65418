"""`worker.share` of data that can only be read in order."""

import itertools
import unittest

from torch.utils.data import DataLoader, IterableDataset, get_worker_info

import byzsgd

COUNT = 20


class Lines:
    def __iter__(self):
        return iter(range(COUNT))


class Files(IterableDataset):
    """Divides itself among the processes of a DataLoader, as PyTorch requires."""

    def __iter__(self):
        process = get_worker_info()
        return iter(range(process.id, COUNT, process.num_workers) if process else range(COUNT))


class Counted(Files):
    def __len__(self):
        return COUNT


def share(data, index=1, partition=("equal", 0)):
    return byzsgd.Worker(index, 3, 1, "", partition).share(data)


class Streams(unittest.TestCase):
    def test_each_example_has_one_worker(self):
        for make, processes in itertools.product((Lines, Files, Counted, lambda: iter(Lines())), (0, 2)):
            with self.subTest(data=make(), processes=processes):
                shares = [list(DataLoader(share(make(), index), None, num_workers=processes)) for index in range(3)]
                self.assertEqual(sorted(itertools.chain(*shares)), list(range(COUNT)))
                self.assertGreaterEqual(min(map(len, shares)), COUNT // 3)

    def test_lengths(self):
        self.assertEqual([len(share(Counted(), index)) for index in range(3)], [7, 7, 6])
        self.assertRaises(TypeError, len, share(Files()))

    def test_passes(self):
        lines = share(Lines())
        generator = share(iter(Lines()))
        self.assertEqual(list(lines), list(lines))
        self.assertEqual([next(generator), next(iter(generator)), *generator], list(lines))
        with self.assertRaisesRegex(byzsgd.ProgramError, "cannot start again"):
            list(generator)

    def test_partitions(self):
        self.assertEqual(list(share(Lines(), partition=("own", 0))), list(range(COUNT)))
        for kind in "sizes", "classes", "dirichlet":
            with self.assertRaisesRegex(byzsgd.ProgramError, f"'{kind}' needs the .* got a stream"):
                share(Files(), partition=(kind, 1))
