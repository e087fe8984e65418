"""Notices whether a tensor that must not change has changed."""

from __future__ import annotations

from typing import Any

import numpy as np
import torch
from numpy.typing import NDArray

from .tensors import real

INTEGERS = {1: torch.uint8, 2: torch.int16, 4: torch.int32, 8: torch.int64}
# Masks contain infinities or the largest number, but vectors must remain finite when they are rounded to 16 bits.
MAX_VALUE = 1e4
# In elements. A piece of whole rows fits into a processor's cache.
ROW_LENGTH = 1024
PIECE_LENGTH = 256 * ROW_LENGTH


class Fingerprint:
    """The values of a frozen tensor, in a few numbers.

    Attributes:
        samples: What nodes compare; see the function `samples`.
    """

    def __init__(self, tensor: torch.Tensor) -> None:
        self.samples = samples(tensor)
        self.shape = tensor.shape
        self.record(tensor)

    def record(self, tensor: torch.Tensor) -> None:
        self.dtype = tensor.dtype
        self.stamp = stamp(tensor)
        self.checksum = checksum(tensor)
        self.positions = positions(real(tensor)).to(tensor.device)
        self.bits = bits(tensor).take(self.positions).tolist()

    def adopt(self, tensor: torch.Tensor) -> None:
        """Continues with another tensor that has the same memory."""
        self.stamp = stamp(tensor)

    def fits(self, tensor: torch.Tensor) -> bool:
        """Whether the tensor has the same values, on any device, or rounded to another type.

        This reads eight elements, unless something has written to the tensor or replaced it. That need not change it:
        DistributedDataParallel and `load_state_dict` write equal values.
        """
        if tensor.shape != self.shape:
            return False
        if stamp(tensor) == self.stamp:
            # Writing through `data` leaves the version as it is.
            return bits(tensor).take(self.positions).tolist() == self.bits
        previous = self.dtype, self.checksum, self.bits
        self.record(tensor)
        if tensor.dtype != previous[0]:
            return are_close(self.samples, samples(tensor))
        return (self.dtype, self.checksum, self.bits) == previous


def stamp(tensor: torch.Tensor) -> tuple[object, ...]:
    """A value that changes when PyTorch writes to the tensor, or gives it other memory."""
    return id(tensor), tensor.data_ptr(), tensor.dtype, None if tensor.is_inference() else tensor._version


def bits(tensor: torch.Tensor) -> torch.Tensor:
    """The elements as integers, whose sum is exact, and which are equal even if they stand for NaN."""
    tensor = real(tensor.detach())
    return tensor.view(INTEGERS[tensor.element_size()])


def checksum(tensor: torch.Tensor) -> int:
    integers = bits(tensor)
    # A wider type would need a copy.
    return int(integers.sum(dtype=integers.dtype))


def positions(tensor: torch.Tensor) -> torch.Tensor:
    count = min(8, tensor.numel())
    return torch.arange(count) * (tensor.numel() - 1) // max(count - 1, 1)


def samples(tensor: torch.Tensor) -> NDArray[np.float32]:
    """Eight evenly spaced elements of a tensor, or all if it has fewer."""
    flat = real(tensor.detach()).reshape(-1)
    return flat[positions(flat)].float().nan_to_num().clamp(-MAX_VALUE, MAX_VALUE).cpu().numpy()


def projections(tensor: torch.Tensor) -> list[float]:
    """The root mean square of a tensor's elements, and four random projections of about that size.

    The elements fill the rows of a matrix X, and a projection is u X v for random vectors u and v. That takes one pass,
    and few random numbers. Topologies store the results, so the vectors must never change.
    """
    flat = real(tensor.detach()).reshape(-1)
    # NumPy keeps the numbers of this generator the same in all versions.
    random = np.random.RandomState(0)
    columns = torch.from_numpy(random.uniform(-1, 1, (min(len(flat), ROW_LENGTH), 4))).float().to(flat.device)
    squares = 0.0
    sums = np.zeros(4)
    for piece in flat.split(PIECE_LENGTH):
        values = piece.float()
        if not (square := float(values @ values)) <= MAX_VALUE**2:
            values = values.nan_to_num().clamp(-MAX_VALUE, MAX_VALUE)
            square = float(values @ values)
        if missing := -len(values) % len(columns):
            values = torch.nn.functional.pad(values, (0, missing))
        rows = (values.reshape(-1, len(columns)) @ columns).float().cpu().numpy()
        squares += square
        sums += (rows * random.uniform(-3, 3, rows.shape)).sum(0)
    return (np.array([squares**0.5, *sums]) / len(flat) ** 0.5).tolist()


def are_close(left: NDArray[Any], right: NDArray[Any]) -> bool:
    """Whether two results of `samples` are equal, up to rounding to bfloat16."""
    return left.shape == right.shape and np.allclose(left, right, rtol=1e-2, atol=1e-4)
