"""The script with which an outsider checks a certificate agrees with `byzsgd verify`."""

import json
import subprocess
import sys
from pathlib import Path

import pytest
from archive import SAMPLES, unpack

SCRIPT = Path(__file__).resolve().parents[3] / "scripts/check-certificate.py"


def sample(kind, directory, release="5a008959"):
    """An exported model, and the digest of its run."""
    unpack(SAMPLES / f"{release}.tar.xz", kind, directory)
    expected = directory / kind / "expected"
    return expected / "model.safetensors", json.loads((expected / "verdict.json").read_text())["topology_digest"]


def verdict(model, digest):
    script = subprocess.run([sys.executable, SCRIPT, model, digest], capture_output=True, text=True)
    command = subprocess.run([Path(sys.executable).with_name("byzsgd"), "verify", model, digest], capture_output=True)
    assert (script.returncode == 0) == (command.returncode == 0), script.stdout + script.stderr
    return script.stdout + script.stderr


def rewrite(model, change, spell=str.encode):
    """Changes the header, and removes the checksum, as a forger would."""
    content = model.read_bytes()
    start = 8 + int.from_bytes(content[:8], "little")
    header = json.loads(content[8:start])
    metadata = header["__metadata__"]
    del metadata["crc32"]
    change(header[json.loads(metadata["common"])[0]], metadata)
    text = spell(json.dumps(header))
    model.write_bytes(len(text).to_bytes(8, "little") + text + content[start:])


def replacing(old, new):
    def change(tensor, metadata):
        assert old in metadata["certificate"]
        metadata["certificate"] = metadata["certificate"].replace(old, new, 1)

    return change


def setting(**members):
    def change(tensor, metadata):
        metadata["certificate"] = json.dumps({**json.loads(metadata["certificate"]), **members})

    return change


def adding_signature(name, signature):
    return replacing('"signatures":{', f'"signatures":{{"{name}":{json.dumps(signature)},')


@pytest.mark.parametrize("kind", ["launched", "site"])
def test_a_genuine_file_is_certified_however_its_digest_is_typed(kind, tmp_path):
    model, digest = sample(kind, tmp_path)
    rewrite(model, lambda tensor, metadata: None)
    printed = verdict(model, f"{digest[:32]} {digest[32:]}".upper())
    assert printed.startswith("certified: ")
    assert ("terms: " in printed) == (kind == "site")


CHANGES = {
    "seed": lambda tensor, metadata: metadata.update(seed="12345"),
    "added": lambda tensor, metadata: metadata.update(added='["x"]'),
    "format": lambda tensor, metadata: metadata.update(format="approved"),
    "field of a tensor": lambda tensor, metadata: tensor.update(note="approved"),
    "no certificate": lambda tensor, metadata: metadata.pop("certificate"),
    "unknown member": replacing("{", '{"approved_by":"all",'),
    "repeated member": replacing("{", '{"generation":7,'),
    "signature": replacing('"server-0":"', '"server-0":"x'),
    "space in a signature": replacing('"server-0":"', '"server-0":" '),
    "space in the terms": replacing('"terms":"', '"terms":" '),
    "signer that is no node": adding_signature("auditor", "00"),
    "signer with a leading zero": adding_signature("server-00", "00"),
    "signature that is a number": adding_signature("server-9", 0),
    "checksum": lambda tensor, metadata: metadata.update(crc32="0"),
    "boolean generation": setting(generation=False),
    "negative zero": replacing('"generation":0', '"generation":-0'),
    "files as a list": setting(files=[]),
    "half of a character": setting(term_settings="\ud800"),
    "boolean offset": lambda tensor, metadata: tensor.update(data_offsets=[x or False for x in tensor["data_offsets"]]),
}


@pytest.mark.parametrize("change", CHANGES.values(), ids=CHANGES)
def test_a_changed_header_is_refused(change, tmp_path):
    model, digest = sample("site", tmp_path)
    rewrite(model, change)
    assert verdict(model, digest).startswith("not certified: ")


@pytest.mark.parametrize("start, encoding", [(" ", "utf-8"), ("", "utf-16-le")])
def test_a_header_has_one_spelling(start, encoding, tmp_path):
    model, digest = sample("launched", tmp_path)
    rewrite(model, lambda tensor, metadata: None, lambda text: (start + text).encode(encoding))
    assert verdict(model, digest).startswith("not certified: ")


def test_the_signature_of_a_node_that_the_run_lacks_does_not_matter(tmp_path):
    model, digest = sample("launched", tmp_path)
    rewrite(model, adding_signature("server-9", "00"))
    assert verdict(model, digest).startswith("certified: ")


def test_other_files_are_refused_with_a_reason(tmp_path):
    model, digest = sample("launched", tmp_path)
    rewrite(model, lambda tensor, metadata: None)
    content = model.read_bytes()
    for other, reason in [
        (content + b"more", "something follows"),
        (content[:-1], "cut short"),
        (content[:-1] + bytes([content[-1] ^ 1]), "0 servers have signed"),
        (content[:20], "damaged"),
        (b"", "damaged"),
    ]:
        model.write_bytes(other)
        assert reason in verdict(model, digest)
    assert "No such file" in verdict(tmp_path / "missing", digest)


def test_a_certificate_without_settings_names_the_remedy(tmp_path):
    assert "export the model again" in verdict(*sample("launched", tmp_path, release="6e696c39"))
