"""`worker.share` of rows whose order matters."""

import numpy as np
import pytest
import torch

import byzsgd
from byzsgd._data import shares

TOKENS = np.arange(20) % 7
SEQUENCES = [TOKENS, torch.tensor(TOKENS), TOKENS.tolist(), TOKENS.reshape(10, 2), "to be or not to be"]


@pytest.fixture
def warnings(monkeypatch):
    found = []
    monkeypatch.setattr(shares, "warn", found.append)
    return found


def share(data, index=1, count=3, partition=("equal", 0), **options):
    return byzsgd.Worker(index, count, 1, "", partition).share(data, **options)


@pytest.mark.parametrize("partition", [("equal", 0), ("sizes", 1)])
@pytest.mark.parametrize("data", SEQUENCES)
def test_contiguous_shares_follow_each_other(data, partition, warnings):
    parts = [share(data, index, partition=partition, contiguous=True) for index in range(3)]
    assert np.array_equal([row for part in parts for row in part], list(data))
    assert all(type(part) is type(data) and len(part) > 1 for part in parts)
    assert not warnings


@pytest.mark.parametrize("data", SEQUENCES)
def test_a_random_share_of_a_possible_sequence_gets_a_warning(data, warnings):
    declared = share(data, contiguous=False)
    share(data, index=0, count=1)
    share(data, partition=("own", 0))
    assert not warnings
    assert np.array_equal(list(share(data)), list(declared))
    assert "contiguous=True" in warnings[0]


def test_examples_get_no_warning(warnings):
    for data in (TOKENS, TOKENS), {"tokens": TOKENS}, np.zeros((9, 2, 2)), ["a.png", "b.png", "c.png"]:
        share(data)
    share(TOKENS, labels=TOKENS)
    assert not warnings


def test_what_cannot_be_contiguous():
    with pytest.raises(byzsgd.ProgramError, match="got a stream"):
        share(iter(TOKENS), contiguous=True)
    with pytest.raises(byzsgd.ProgramError, match="'dirichlet' selects rows by their class"):
        share((TOKENS, TOKENS), partition=("dirichlet", 1), contiguous=True)
