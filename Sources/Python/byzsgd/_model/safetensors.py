"""Reads and writes safetensors files, also with an optimizer's state.

Reading any file returns tensors, numbers and texts, or raises `Malformed`. `Safetensors+Header.swift` must accept the
same headers.
"""

from __future__ import annotations

import json
import math
import os
import re
import zlib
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
MAX_DIGITS = 15
MAX_DIMENSIONS = 64
MAX_ELEMENTS = 2**48


class Malformed(ValueError):
    """An invalid file."""


class NotKept(ValueError):
    """An optimizer's state that a safetensors file cannot contain."""


def write(file: BinaryIO, tensors: dict[str, torch.Tensor], metadata: dict[str, str]) -> None:
    """Writes `tensors` and `metadata`, which are texts, both by name."""
    header: dict[str, Any] = {"__metadata__": metadata}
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


def read(file: BufferedReader) -> tuple[dict[str, torch.Tensor], dict[str, str]]:
    """Returns the tensors in an open file, and the metadata without the checksum."""
    length = int.from_bytes(file.read(8), "little")
    size = os.fstat(file.fileno()).st_size - 8
    if size < 0 or length > min(size, MAX_HEADER):
        raise Malformed("it does not start with the length of a header")
    text = file.read(length)
    if not text.startswith(b"{"):
        raise Malformed("its header does not begin with {")
    header = strict_json(text)
    metadata = header.pop("__metadata__", {})
    if not isinstance(metadata, dict) or not are_texts([*header, *metadata, *metadata.values()]):
        raise Malformed("its names or metadata are not texts")
    for name, tensor in header.items():
        if not is_tensor(tensor):
            raise Malformed(f"its tensor {name!r:.200} has no valid type, shape and offsets")
    extents = sorted((*tensor["data_offsets"], name) for name, tensor in header.items())
    if max((stop for _, stop, _ in extents), default=0) != size - length:
        raise Malformed("it is cut short, or something follows its last tensor")
    tensors = {}
    end = 0
    checksum = 0
    for start, stop, name in extents:
        if start != end:
            raise Malformed(f"its tensor {name!r:.200} does not start at the end of the previous one")
        memory = bytearray(stop - start)
        if file.readinto(memory) != len(memory):
            raise Malformed("it has become shorter")
        checksum = zlib.crc32(memory, checksum)
        tensors[name] = elements(memory, header[name])
        end = stop
    if metadata.pop("crc32", None) not in (None, f"{checksum:x}"):
        raise Malformed("it is damaged: its elements do not have the checksum that was written with them")
    return tensors, metadata


def strict_json(text: bytes) -> Any:
    """Reads JSON in UTF-8 that has no key twice, since parsers differ in which of the two they take."""

    def members(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
        found = {}
        for key, value in pairs:
            if key in found:
                raise Malformed(f"its header has {key!r:.200} twice")
            found[key] = value
        return found

    def count(digits: str) -> int | None:
        return int(digits) if digits.isdigit() and len(digits) <= MAX_DIGITS else None

    try:
        return json.loads(text.decode(), object_pairs_hook=members, parse_int=count)
    except (json.JSONDecodeError, UnicodeDecodeError, RecursionError) as error:
        raise Malformed(f"its header is invalid: {error}") from None


def are_texts(value: Any) -> bool:
    """Whether this is a list of valid texts. Python's JSON also permits half of a character of UTF-16."""
    return isinstance(value, list) and all(
        isinstance(text, str) and not re.search(r"[\ud800-\udfff]", text) for text in value
    )


def is_tensor(entry: Any) -> bool:
    """Whether an entry of the header has offsets that match its type and shape."""
    if not isinstance(entry, dict) or entry.keys() != {"dtype", "shape", "data_offsets"}:
        return False
    shape = entry["shape"]
    offsets = entry["data_offsets"]
    return (
        entry["dtype"] in list(DTYPES)
        and all(isinstance(each, list) and all(type(number) is int for number in each) for each in (shape, offsets))
        and len(shape) <= MAX_DIMENSIONS
        and math.prod(max(length, 1) for length in shape) < MAX_ELEMENTS
        and len(offsets) == 2
        and offsets[1] - offsets[0] == math.prod(shape) * torch.empty((), dtype=DTYPES[entry["dtype"]]).element_size()
    )


def elements(memory: bytearray, tensor: dict[str, Any]) -> torch.Tensor:
    dtype = DTYPES[tensor["dtype"]]
    if not memory:
        return torch.empty(tensor["shape"], dtype=dtype)
    if dtype == torch.bool and memory.translate(None, b"\0\1"):
        raise Malformed("it has a bool that is neither 0 nor 1")
    return torch.frombuffer(memory, dtype=dtype).reshape(tensor["shape"])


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

    metadata = {"state": json.dumps(packed(state))}
    size = sum(tensor.numel() * tensor.element_size() for tensor in tensors.values())
    if size + len(metadata["state"]) > limit:
        raise NotKept(f"{size} bytes are more than the maximum of {limit}")
    write(file, tensors, metadata)


def read_state(file: BufferedReader) -> Any:
    """Reads the result of `write_state`."""
    tensors, metadata = read(file)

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
        return unpacked(json.loads(metadata["state"]))
    except (ValueError, RecursionError, AttributeError, KeyError, TypeError):
        raise Malformed("it does not contain an optimizer's state") from None
