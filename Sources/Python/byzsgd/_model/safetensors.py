"""Reads and writes safetensors files, also with an optimizer's state.

Reading any file returns tensors, numbers and texts, or raises `Malformed`.
"""

from __future__ import annotations

import json
import os
from io import BufferedReader
from typing import Any, BinaryIO

import torch

DTYPES = {
    "F64": torch.float64,
    "F32": torch.float32,
    "F16": torch.float16,
    "BF16": torch.bfloat16,
    "I64": torch.int64,
    "I32": torch.int32,
    "I16": torch.int16,
    "I8": torch.int8,
    "U8": torch.uint8,
    "BOOL": torch.bool,
}
NAMES = {dtype: name for name, dtype in DTYPES.items()}
MAX_HEADER = 32 << 20


class Malformed(ValueError):
    """An invalid file."""


class NotKept(ValueError):
    """An optimizer's state that a safetensors file cannot contain."""


def write(file: BinaryIO, tensors: dict[str, torch.Tensor], notes: dict[str, str]) -> None:
    """Writes `tensors` and `notes`, which are texts, both by name."""
    header: dict[str, Any] = {"__metadata__": notes}
    end = 0
    for name, tensor in tensors.items():
        start = end
        end += tensor.numel() * tensor.element_size()
        header[name] = {"dtype": NAMES[tensor.dtype], "shape": list(tensor.shape), "data_offsets": [start, end]}
    text = json.dumps(header).encode()
    text += b" " * (-len(text) % 8)
    file.write(len(text).to_bytes(8, "little") + text)
    for tensor in tensors.values():
        if tensor.numel():
            file.write(tensor.detach().cpu().contiguous().reshape(-1).view(torch.uint8).numpy())


def read(file: BufferedReader) -> tuple[dict[str, torch.Tensor], Any]:
    """Returns the tensors in an open file, and the notes."""
    length = int.from_bytes(file.read(8), "little")
    size = os.fstat(file.fileno()).st_size - 8
    if size < 0 or length > min(size, MAX_HEADER):
        raise Malformed("it does not start with the length of a header")
    try:
        header = json.loads(file.read(length))
        notes = header.pop("__metadata__", {})
        extents = sorted((*offsets(header[name]), name) for name in header)
    except (ValueError, RecursionError, AttributeError, KeyError, TypeError):
        raise Malformed("its header is invalid") from None
    tensors = {}
    end = 0
    for start, stop, name in extents:
        if start != end:
            raise Malformed(f"its tensor {name!r} does not start at the end of the previous one")
        tensors[name] = elements(file, stop - start, header[name])
        end = stop
    if end != size - length:
        raise Malformed("it does not end with its last tensor")
    return tensors, notes


def offsets(tensor: dict[str, Any]) -> tuple[int, int]:
    """The offsets of a tensor's start and end, if they match its type and shape."""
    (start, stop) = tensor["data_offsets"]
    count = 1
    for number in (start, stop, *tensor["shape"]):
        if type(number) is not int or not 0 <= number < 2**48:
            raise ValueError
    for length in tensor["shape"]:
        count *= length
    if (
        len(tensor["shape"]) > 64
        or stop - start != count * torch.empty((), dtype=DTYPES[tensor["dtype"]]).element_size()
    ):
        raise ValueError
    return start, stop


def elements(file: BufferedReader, length: int, tensor: dict[str, Any]) -> torch.Tensor:
    dtype = DTYPES[tensor["dtype"]]
    if length == 0:
        return torch.empty(tensor["shape"], dtype=dtype)
    memory = bytearray(length)
    if file.readinto(memory) != length:
        raise Malformed("it is truncated")
    # Bytes other than 0 and 1 are not valid bools.
    flat = (
        torch.frombuffer(memory, dtype=torch.uint8).ne(0)
        if dtype == torch.bool
        else torch.frombuffer(memory, dtype=dtype)
    )
    return flat.reshape(tensor["shape"])


def write_state(file: BinaryIO, state: Any, limit: int) -> None:
    """Writes an optimizer's state: tensors, numbers, texts and None in lists, tuples and dictionaries.

    Raises `NotKept` for other objects, or for more than `limit` bytes.
    """
    tensors: dict[str, torch.Tensor] = {}

    def packed(value: Any) -> Any:
        if isinstance(value, torch.Tensor) and value.is_complex():
            return ["complex", packed(torch.view_as_real(value.resolve_conj()))]
        if isinstance(value, torch.Tensor):
            if value.dtype not in NAMES or value.layout != torch.strided:
                raise NotKept(f"a tensor of type {value.dtype} and layout {value.layout} cannot be saved")
            tensors[str(len(tensors))] = value
            return ["tensor", str(len(tensors) - 1)]
        if value is None or isinstance(value, (bool, int, float, str)):
            return value
        if isinstance(value, (list, tuple)):
            return ["list" if isinstance(value, list) else "tuple", [packed(item) for item in value]]
        if isinstance(value, dict) and all(isinstance(key, (int, str)) for key in value):
            return ["dict", [[key, packed(item)] for key, item in value.items()]]
        raise NotKept(f"an object of type {type(value).__name__} cannot be saved")

    notes = {"state": json.dumps(packed(state))}
    size = sum(tensor.numel() * tensor.element_size() for tensor in tensors.values())
    if size + len(notes["state"]) > limit:
        raise NotKept(f"{size} bytes are more than the maximum of {limit}")
    write(file, tensors, notes)


def read_state(file: BufferedReader) -> Any:
    """Reads the result of `write_state`."""
    tensors, notes = read(file)

    def unpacked(value: Any) -> Any:
        if not isinstance(value, list):
            return value
        kind, content = value
        if kind == "tensor":
            return tensors[content]
        if kind == "complex":
            return torch.view_as_complex(unpacked(content))
        if kind == "dict":
            return {key: unpacked(item) for key, item in content}
        return {"list": list, "tuple": tuple}[kind](unpacked(item) for item in content)

    try:
        return unpacked(json.loads(notes["state"]))
    except (ValueError, RecursionError, AttributeError, KeyError, TypeError):
        raise Malformed("it does not contain an optimizer's state") from None
