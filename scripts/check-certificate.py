"""Checks the certificate of an exported model without ByzSGD: python3 check-certificate.py FILE DIGEST

It computes the model hash as Documentation/results.md defines it, and checks the servers' Ed25519 signatures. The
digest vouches for the keys and the number of Byzantine servers in the certificate. A file with added tensors is
refused. Damage that leaves the model intact, such as a wrong checksum or appended bytes, is ignored.
"""

import hashlib
import json
import math
import sys
from pathlib import Path
from typing import Any

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey


def require(condition: bool, problem: str) -> None:
    if not condition:
        sys.exit(f"not certified: {problem}")


def unique(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    require(len(dict(pairs)) == len(pairs), "a name occurs twice")
    return dict(pairs)


def texts(*values: str) -> bytes:
    return b"".join(b"%d:%s" % (len(value.encode()), value.encode()) for value in values)


def public_key(text: str) -> Ed25519PublicKey:
    # Z85 writes four bytes as five digits of base 85.
    alphabet = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-:+=^!/*?&<>()[]{}@%$#"
    digits = [alphabet.index(character) for character in text.removeprefix("ed25519-")]
    words = [sum(digits[i + j] * 85 ** (4 - j) for j in range(5)) for i in range(0, 40, 5)]
    return Ed25519PublicKey.from_public_bytes(b"".join(word.to_bytes(4, "big") for word in words))


if len(sys.argv) != 3:
    sys.exit(__doc__)
model, digest = sys.argv[1:]
content = Path(model).read_bytes()
start = 8 + int.from_bytes(content[:8], "little")
tensors = json.loads(content[8:start], object_pairs_hook=unique)
metadata = tensors.pop("__metadata__")
require("certificate" in metadata, "the file has no certificate")
require(set(tensors) == set(json.loads(metadata["common"])), "the tensors are not those of the global model")

model_hash = hashlib.blake2b(b"\xff" * 4, digest_size=32)
for key in sorted(set(metadata) - {"added", "certificate", "crc32", "format"}):
    model_hash.update(texts("metadata", key, metadata[key]))
for name, tensor in sorted(tensors.items()):
    first, end = tensor["data_offsets"]
    require(first >= 0 and end - first == 4 * math.prod(tensor["shape"]), "a tensor has wrong offsets")
    model_hash.update(texts("tensor", name, tensor["dtype"], str(tensor["shape"])))
    model_hash.update(content[start + first : start + end])

certificate = json.loads(metadata["certificate"])
require(hashlib.sha256(certificate["settings"].encode()).hexdigest() == digest, "it is of another run")
lines = [line.split(" ") for line in certificate["settings"].split("\n")]
lines = lines[max(index for index, words in enumerate(lines) if words[0] == "servers") :]
count, byzantine = map(int, lines[0][1:3])
keys = {words[1]: words[2] for words in lines if words[0] == "key" and words[1].startswith("server-")}
if "terms" in certificate:
    model_hash = hashlib.sha256(model_hash.digest() + bytes.fromhex(certificate["terms"]))
    print("terms:", certificate["terms"])
subject = f"final {certificate['precision']} model in generation {certificate['generation']}"
signed = 0
for server, key in keys.items():
    line = f"byzsgd {digest}: {subject} of {server} is {model_hash.hexdigest()}"
    signature = bytes.fromhex(certificate["signatures"].get(server, ""))
    try:
        public_key(key).verify(signature, line.encode())
        signed += 1
    except InvalidSignature:
        pass
require(2 * signed > count + byzantine, f"{signed} servers have signed")
print(f"certified: {signed} servers have signed the {subject}")
