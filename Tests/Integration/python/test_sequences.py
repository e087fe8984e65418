"""`worker.share` of rows whose order matters."""

import numpy as np
import pytest
import torch

import byzsgd

TOKENS = np.arange(20) % 7
SEQUENCES = [TOKENS, torch.tensor(TOKENS), TOKENS.tolist(), TOKENS.reshape(10, 2), "to be or not to be"]


def share(data, index=1, count=3, partition=("equal", 0), **options):
    return byzsgd.Worker(index, count, 1, "", partition).share(data, **options)


@pytest.mark.parametrize("partition", [("equal", 0), ("sizes", 1)])
@pytest.mark.parametrize("data", SEQUENCES)
def test_contiguous_shares_follow_each_other(data, partition):
    parts = [share(data, index, partition=partition, contiguous=True) for index in range(3)]
    assert np.array_equal([row for part in parts for row in part], list(data))
    assert all(type(part) is type(data) and len(part) > 1 for part in parts)


@pytest.mark.parametrize("count", [1, 3])
@pytest.mark.parametrize("data", SEQUENCES)
def test_a_possible_sequence_must_be_declared(data, count):
    with pytest.raises(byzsgd.ProgramError, match="contiguous=True for a text"):
        share(data, index=0, count=count)
    assert len(share(data, index=0, count=count, contiguous=False)) == -(-len(data) // count)
    assert len(share(data, partition=("own", 0))) == len(data)


def test_examples_need_no_declaration():
    for data in (TOKENS, TOKENS), {"tokens": TOKENS}, np.zeros((9, 2, 2)), ["a.png", "b.png", "c.png"]:
        assert len(share(data))
    assert len(share(TOKENS, labels=TOKENS)) == 7


def test_a_fixed_number_of_shares_keeps_the_rows_when_members_join():
    rows = np.arange(20)
    assert np.array_equal(*(share(rows, count=count, contiguous=False, among=4) for count in (3, 4)))
    assert list(share(iter(rows), among=5)) == [1, 6, 11, 16]
    with pytest.raises(byzsgd.ProgramError, match="ids need 3 shares"):
        share(rows, among=2)


def test_what_cannot_be_contiguous():
    with pytest.raises(byzsgd.ProgramError, match="got a stream"):
        share(iter(TOKENS), contiguous=True)
    with pytest.raises(byzsgd.ProgramError, match="'dirichlet' selects rows by their class"):
        share((TOKENS, TOKENS), partition=("dirichlet", 1), contiguous=True)
