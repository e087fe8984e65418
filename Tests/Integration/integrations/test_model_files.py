"""An exported file means the same to the command, to the package, and to the official library of safetensors."""

import hashlib
import json
import os
import pathlib
import random
import re
import runpy
import subprocess
import zlib

import pytest
import safetensors
import safetensors.torch
import torch

import byzsgd
from byzsgd._client.program import environment, executable
from byzsgd._model import exported

# Set it to try more files.
FORGERIES = int(os.environ.get("FORGERIES", 100))


@pytest.fixture(autouse=True)
def in_a_new_directory(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)


def command(arguments, status=0):
    result = subprocess.run([executable(), *arguments.split()], env=environment(), capture_output=True, text=True)
    assert result.returncode == status, result.stdout + result.stderr
    return result.stdout + result.stderr


def printed_hashes(output):
    return re.findall(r"^(?:model hash|hash of all tensors): (\w+)$", output, re.MULTILINE)


def official_hashes(path):
    """The hashes that the reference defines, of what the official library reads."""
    with safetensors.safe_open(path, "np") as file:
        metadata = file.metadata()
    tensors = dict(safetensors.deserialize(pathlib.Path(path).read_bytes()))

    def texts(*values):
        return b"".join(b"%d:%s" % (len(value.encode()), value.encode()) for value in values)

    def hash_of(names):
        state = hashlib.blake2b(b"\xff" * 4, digest_size=32)
        for key in sorted(metadata.keys() - {"added", "crc32", "format"}):
            state.update(texts("metadata", key, metadata[key]))
        for name in sorted(names):
            tensor = tensors[name]
            state.update(texts("tensor", name, tensor["dtype"], str(tensor["shape"])) + bytes(tensor["data"]))
        return state.hexdigest()

    return [hash_of(json.loads(metadata["common"]))] + ([hash_of(tensors)] if json.loads(metadata["added"]) else [])


NUMBERS = torch.arange(4.0).numpy().tobytes()
TENSORS = (
    b'"a":{"dtype":"F32","shape":[2,1],"data_offsets":[0,8]},"b":{"dtype":"F32","shape":[2],"data_offsets":[8,16]}'
)
LISTS = rb'"common":"[\"a\",\"b\"]","added":"[]","columns":"[[\"age\"]]","classes":"[\"ill\",\"well\"]",'
SAMPLES = b'"frozen:c":"[1.0, 1e-05]","local:d":"[0.0]"'
PLAIN = b'{"__metadata__":{"export_version":"2",' + LISTS + b'"seed":"1",' + SAMPLES + b"}," + TENSORS + b"}"
MASK = b',"c":{"dtype":"BOOL","shape":[2],"data_offsets":[16,18]}}'
EXTENDED = PLAIN.replace(b"[]", rb"[\"c\"]")[:-1] + MASK
EMPTY = b':{"dtype":"F32","shape":[0],"data_offsets":[0,0]},'
# Pieces of text on which parsers are known to differ.
PIECES = [
    *rb'-0 00 1.0 1e0 1e999 1e-999 .5 +1 0x1 1_0 NaN true null [] {} "" , : " \ a b c d 0 1 2 8 16 I32 U8 F16'.split(),
    *rb"\u0061 \u0000 \u001b \ud800 \\ud800 \ud83d\ude00 \u0301 \/ \x \u+061 9223372036854775808".split(),
    *[b"", b" ", b"\n", b"\x0c", b"\0", b"\x7f", b"\xff", b"\xc0\xa2", b"\xed\xa0\x80", "\ufeff".encode(), b"[" * 2000],
]


def verdict_of_all_readers(header, numbers):
    """Checks that the readers agree. Returns both reasons for a refusal, or None."""
    content = len(header).to_bytes(8, "little") + header + numbers
    pathlib.Path("model.safetensors").write_bytes(content)
    # Without a program, the command describes a valid file, and asks for one.
    output = command("evaluate model.safetensors", status=64)
    assert "\x1b" not in output, content
    try:
        tensors = exported.read("model.safetensors").tensors
    except byzsgd.ProgramError as error:
        assert "is not a valid file" in output, content
        return output, str(error)
    assert "or its Python program" in output, content
    assert printed_hashes(output) == official_hashes("model.safetensors"), content
    own = {name: (list(tensor.shape), tensor.numpy().tobytes()) for name, tensor in tensors.items()}
    assert own == {name: (each["shape"], bytes(each["data"])) for name, each in safetensors.deserialize(content)}
    return None


@pytest.mark.parametrize(
    "header, numbers, reason",
    [
        (PLAIN.replace(b'"b"', rb'"\u0061"'), NUMBERS, "has 'a' twice"),
        (PLAIN.replace(b'"seed"', b'"seed":"2","seed"'), NUMBERS, "has 'seed' twice"),
        (PLAIN.replace(b"frozen:c", b"frozen:b"), NUMBERS, "gives the tensor 'b' two roles"),
        (PLAIN.replace(b"[8,16]", b"[0,8]"), NUMBERS[:8], "does not start at the end"),
        (PLAIN.replace(b'"seed"', b'"crc32":"0","seed"'), NUMBERS, "damaged"),
        (PLAIN.replace(b'"seed"', b'"node":"server-0","seed"'), NUMBERS, "convert it"),
        (PLAIN.replace(b"F32", b"I32"), NUMBERS, "is not F32"),
        (PLAIN, NUMBERS + b"\0", "follows its last tensor"),
        (PLAIN, b"\xff" * 16, "finite"),
        (EXTENDED, NUMBERS + b"\2\0", "neither 0 nor 1"),
        (EXTENDED.replace(rb"[\"c\"]", b"[]"), NUMBERS + b"\1\0", "does not declare its tensor 'c'"),
        (EXTENDED.replace(b'"export_version":"2",', b""), NUMBERS + b"\1\0", "no export_version"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_both_readers_give_the_reason(header, numbers, reason):
    for message in verdict_of_all_readers(header, numbers):
        assert reason in message


def test_two_spellings_of_an_accent_are_two_names():
    header = rb'{"\u00e9"' + EMPTY + rb'"e\u0301"' + EMPTY + PLAIN[1:]
    header = header.replace(b'"common":"[', rb'"common":"[\"\u00e9\",\"e\u0301\",')
    checksum = b'"crc32":"%x","seed"' % zlib.crc32(NUMBERS)
    assert verdict_of_all_readers(header.replace(b'"seed"', checksum), NUMBERS) is None


def test_the_readers_agree_on_forged_files():
    accepted = 0
    for seed in range(FORGERIES):
        draw = random.Random(seed)
        header, numbers = draw.choice([(PLAIN, NUMBERS), (EXTENDED, NUMBERS + b"\1\0")])
        # Most changes of the syntax are invalid, so names and numbers are changed more often.
        pattern = draw.choice([rb"\w+|.", rb"[0-9.]+", rb"\b([a-d]|age|ill)\b", rb"\b([a-d]|age|ill)\b"])
        start, end = draw.choice(list(re.finditer(pattern, header))).span()
        piece = draw.choice(PIECES)
        header = header[: draw.choice([start, end])] + piece + header[end:]
        accepted += verdict_of_all_readers(header, numbers) is None
    assert FORGERIES / 10 < accepted < FORGERIES * 9 / 10


PROGRAM = """
import byzsgd, pandas, torch
from torch import nn

def model():
    twice = nn.Linear(4, 4)
    return nn.Sequential(nn.Linear(4, 4).requires_grad_(False), twice, twice, nn.Linear(4, 2))

def rows(node):
    inputs = torch.randn(200, 4, generator=torch.Generator().manual_seed(0)).numpy()
    table = pandas.DataFrame(inputs, columns=["w", "x", "y", "z"])
    return table, (table["z"] > 0).map({True: "ill", False: "well"}).astype("category")

if __name__ == "__main__":
    optimizer = lambda parameters: torch.optim.SGD(parameters, 0.01)
    byzsgd.train(model, nn.CrossEntropyLoss(), rows, validate=rows, local="3.*", optimizer=optimizer)
"""


def test_a_model_passes_from_a_file_through_a_run_to_another_site():
    """The file's model is perfect, and has its columns and classes in another order than the data."""
    pathlib.Path("program.py").write_text(PROGRAM)
    topology = "model: {python: program.py}\ntraining: {steps: 2}\nservers: {count: 1}\nworkers: {count: 1}\n"
    pathlib.Path("run.yaml").write_text(topology + "initial_model: first.safetensors\n")
    first = {"0.weight": torch.eye(4), "0.bias": torch.zeros(4), "1.weight": torch.eye(4), "1.bias": torch.zeros(4)}
    first |= {"3.weight": torch.tensor([[-5.0, 0, 0, 0], [5, 0, 0, 0]]), "3.bias": torch.zeros(2)}
    metadata = {"export_version": 2, "seed": 9, "common": list(first), "added": []}
    metadata |= {"columns": [["z", "y", "x", "w"]], "classes": ["well", "ill"]}
    safetensors.torch.save_file(first, "first.safetensors", {key: json.dumps(value) for key, value in metadata.items()})
    command("launch run.yaml --run-directory run")
    assert "choose another name" in command("export run first.safetensors", status=64)
    common = command("export run common.safetensors")
    assert "lacks the frozen tensors '0.bias', '0.weight'" in common
    assert "lacks the local tensors '3.bias', '3.weight'" in common

    whole = command("export run whole.safetensors program.py --local")
    assert "come from this site's patients" in whole
    assert "are those of step" not in whole
    assert printed_hashes(whole) == official_hashes("whole.safetensors")
    assert printed_hashes(whole)[:1] == printed_hashes(common)
    module = runpy.run_path("program.py")["model"]()
    module.load_state_dict(safetensors.torch.load_file("whole.safetensors"), strict=True)
    assert torch.equal(module[0].weight, first["0.weight"])
    assert 0 < (module[3].weight - first["3.weight"]).abs().max() < 0.1

    os.remove("first.safetensors")
    pathlib.Path("proposal.yaml").write_text(topology + "security: curve\n")
    evaluated = command("evaluate whole.safetensors proposal.yaml --code program.py --json")
    results, _ = json.JSONDecoder().raw_decode(evaluated)
    assert results["measurements"][0]["global"]["accuracy"] > 0.95
    assert [results["model_hash"], results["hash_of_all_tensors"]] == printed_hashes(whole)
    assert printed_hashes(evaluated) == printed_hashes(whole)


def test_the_libraries_of_hugging_face_load_an_export():
    import accelerate.utils
    import transformers

    sizes = "vocab_size=8, hidden_size=4, intermediate_size=4, num_hidden_layers=1, num_attention_heads=1"
    pathlib.Path("program.py").write_text(f"""
import byzsgd, torch, transformers

def model():
    return transformers.BertForSequenceClassification(transformers.BertConfig({sizes}))

if __name__ == "__main__":
    examples = torch.arange(64).reshape(16, 4) % 8, torch.arange(16) % 2
    byzsgd.train(model, lambda output, y: torch.nn.functional.cross_entropy(output.logits, y), lambda _: examples)
""")
    topology = "model: {python: program.py}\ntraining: {steps: 2}\nservers: {count: 1}\nworkers: {count: 1}\n"
    pathlib.Path("run.yaml").write_text(topology)
    command("simulate run.yaml --run-directory run")
    os.mkdir("saved")
    command("export run saved/model.safetensors")
    runpy.run_path("program.py")["model"]().config.save_pretrained("saved")
    expected = safetensors.torch.load_file("saved/model.safetensors")
    module = transformers.BertForSequenceClassification.from_pretrained("saved")
    for loaded in module.state_dict(), accelerate.utils.load_state_dict("saved/model.safetensors"):
        assert loaded.keys() == expected.keys()
        assert all(torch.equal(loaded[name], expected[name]) for name in expected)
