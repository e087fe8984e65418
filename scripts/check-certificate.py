"""Checks the certificate of an exported model without ByzSGD: python3 check-certificate.py FILE DIGEST

It computes the model hash as Documentation/results.md defines it, and checks the servers' Ed25519 signatures. The
digest vouches for the keys and the number of Byzantine servers in the certificate. It certifies the same files
as `byzsgd verify`, so a file with added tensors is refused.
"""

import hashlib
import json
import math
import re
import sys
import zlib
from pathlib import Path
from typing import Any

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

MEMBERS = {"settings", "generation", "precision", "signatures"}
MEMBERS_OF_TERMS = {"terms", "term_settings", "files"}
MAX_HEADER_BYTES = 32 << 20
MAX_NODE_INDEX = (1 << 63) - 1


def require(condition: bool, problem: str) -> None:
    if not condition:
        sys.exit(f"not certified: {problem}")


def unique(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    require(len(dict(pairs)) == len(pairs), "a name occurs twice")
    return dict(pairs)


def whole_number(text: str) -> int:
    require(text.isdigit() and len(text) <= 15, f"it has the number {text[:20]}")
    return int(text)


def is_plain(value: Any) -> bool:
    """Whether a value has only whole numbers and texts. Python takes false for 0, and 4.0 for 4."""
    if isinstance(value, (dict, list)):
        return all(map(is_plain, value.values() if isinstance(value, dict) else value))
    if isinstance(value, str):
        return not re.search("[\ud800-\udfff]", value)
    return type(value) is int


def strict_json(text: str) -> Any:
    """Reads the part of JSON that all parsers read alike."""
    value = json.loads(text, object_pairs_hook=unique, parse_int=whole_number)
    require(is_plain(value), "it has a value that is neither a text nor a whole number")
    return value


def hexadecimal(text: str) -> bytes:
    require(bool(re.fullmatch("[0-9a-fA-F]*", text)), "its certificate is damaged")
    return bytes.fromhex(text)


def is_node(name: str) -> bool:
    match = re.fullmatch("(?:server|worker)-(0|[1-9][0-9]*)", name)
    return match is not None and int(match[1]) <= MAX_NODE_INDEX


def texts(*values: str) -> bytes:
    return b"".join(b"%d:%s" % (len(value.encode()), value.encode()) for value in values)


def read_model(content: bytes) -> tuple[bytes, str]:
    """The model hash of a file, and the text of its certificate."""
    start = 8 + int.from_bytes(content[:8], "little")
    require(content[8:9] == b"{" and start - 8 <= MAX_HEADER_BYTES, "its header is damaged")
    tensors = strict_json(content[8:start].decode())
    metadata = tensors.pop("__metadata__", {})
    require("certificate" in metadata, "the file has no certificate")
    require(set(tensors) == set(strict_json(metadata["common"])), "the tensors are not those of the global model")
    require(strict_json(metadata["added"]) == [] and metadata.get("format", "pt") == "pt", "its metadata were changed")
    position = 0
    for first, end in sorted(tensor["data_offsets"] for tensor in tensors.values()):
        require(first == position, "its tensors overlap, or have a gap")
        position = end
    require(start + position == len(content), "it is cut short, or something follows its last tensor")
    checksum = f"{zlib.crc32(content[start:]):x}"
    require(metadata.get("crc32", checksum) == checksum, "its elements do not have the checksum in its header")

    model_hash = hashlib.blake2b(b"\xff" * 4, digest_size=32)
    for key in sorted(set(metadata) - {"added", "certificate", "crc32", "format"}):
        model_hash.update(texts("metadata", key, metadata[key]))
    for name, tensor in sorted(tensors.items()):
        require(set(tensor) == {"dtype", "shape", "data_offsets"}, "a tensor has an unknown field")
        first, end = tensor["data_offsets"]
        require(end - first == 4 * math.prod(tensor["shape"]), "a tensor has wrong offsets")
        model_hash.update(texts("tensor", name, tensor["dtype"], str(tensor["shape"])))
        model_hash.update(content[start + first : start + end])
    return model_hash.digest(), metadata["certificate"]


def is_signed(line: str, key: str, signature: bytes) -> bool:
    # Z85 writes four bytes as five digits of base 85.
    alphabet = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-:+=^!/*?&<>()[]{}@%$#"
    digits = [alphabet.index(character) for character in key.removeprefix("ed25519-")]
    words = [sum(digits[i + j] * 85 ** (4 - j) for j in range(5)) for i in range(0, 40, 5)]
    public_key = Ed25519PublicKey.from_public_bytes(b"".join(word.to_bytes(4, "big") for word in words))
    try:
        public_key.verify(signature, line.encode())
    except InvalidSignature:
        return False
    return True


def check(content: bytes, digest: str) -> None:
    model_hash, text = read_model(content)
    certificate = strict_json(text)
    require("run" not in certificate, "its certificate lacks the run's settings; export the model again")
    require(set(certificate) in (MEMBERS, MEMBERS | MEMBERS_OF_TERMS), "its certificate is damaged")
    require(all(isinstance(certificate.get(name, ""), str) for name in MEMBERS_OF_TERMS), "its terms are damaged")
    require(certificate["precision"] == "float32", "its certificate has an unknown precision")
    signatures = {name: hexadecimal(signature) for name, signature in certificate["signatures"].items()}
    require(all(map(is_node, signatures)), "its certificate has a signer that is no node")
    require(hashlib.sha256(certificate["settings"].encode()).hexdigest() == digest, "it is of another run")
    lines = [line.split(" ") for line in certificate["settings"].split("\n")]
    lines = lines[max(index for index, words in enumerate(lines) if words[0] == "servers") :]
    count, byzantine = map(int, lines[0][1:3])
    keys = {words[1]: words[2] for words in lines if words[0] == "key" and words[1].startswith("server-")}
    terms = hexadecimal(certificate.get("terms", ""))
    if "terms" in certificate:
        model_hash = hashlib.sha256(model_hash + terms).digest()
    subject = f"final {certificate['precision']} model in generation {certificate['generation']:d}"
    signed = sum(
        is_signed(f"byzsgd {digest}: {subject} of {server} is {model_hash.hex()}", keys[server], signature)
        for server, signature in signatures.items()
        if server in keys
    )
    require(2 * signed > count + byzantine, f"{signed} servers have signed")
    print(f"certified: {signed} servers have signed the {subject}")
    if terms:
        print("terms:", terms.hex())


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    try:
        check(Path(sys.argv[1]).read_bytes(), "".join(sys.argv[2].split()).lower())
    except OSError as error:
        sys.exit(f"not certified: {error}")
    except (ValueError, KeyError, TypeError, AttributeError, RecursionError):
        sys.exit("not certified: the file is damaged, or is not an exported model")
