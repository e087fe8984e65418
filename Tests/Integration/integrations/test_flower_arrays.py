"""ByzSGD reads and writes Flower's arrays without Flower's copies, and with the same result."""

import numpy as np
import pytest
from flwr.app import Array, ArrayRecord

from byzsgd._errors import UnsupportedError
from byzsgd._flower.arrays import arrays_in, record_of
from byzsgd._flower.process import Mailbox

MATRIX = np.arange(12.0).reshape(3, 4)


@pytest.mark.parametrize(
    "values", [MATRIX, MATRIX.T, MATRIX[::2, 1:], MATRIX.astype(">f2"), MATRIX > 3, np.array(7), np.zeros((0, 3))]
)
def test_arrays_are_read_and_written_as_in_flower(values):
    for found in arrays_in(ArrayRecord({"a": Array(values)}))["a"], record_of({"a": values})["a"].numpy():
        np.testing.assert_array_equal(found, values, strict=True)


@pytest.mark.parametrize("data", [b"", b"compressed", Array(MATRIX).data[:-1]])
def test_only_whole_arrays_are_read(data):
    with pytest.raises(UnsupportedError, match="only arrays of numbers"):
        arrays_in(ArrayRecord({"a": Array("float64", (3, 4), "numpy.ndarray", data)}))


def test_a_mailbox_needs_no_memfd_create_in_python(monkeypatch):
    monkeypatch.delattr("os.memfd_create", raising=False)
    mailbox = Mailbox()
    for value in b"long" * 1000, b"short":
        mailbox.send(value)
        assert mailbox.receive() == value
