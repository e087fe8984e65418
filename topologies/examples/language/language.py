"""DistilGPT-2 learns to write like Shakespeare: its LoRA adapters, or with --all its 82 million parameters.

It needs `pip install transformers`, and for adapters `peft`.

language.yaml and language-all.yaml train it. `byzsgd export RUN DIRECTORY topologies/examples/language/language.py`
writes the result as these libraries read it.
"""

import argparse
import gzip
import os

import torch
from transformers import AutoModelForCausalLM, AutoTokenizer

import byzsgd

BASE = "distilbert/distilgpt2"
LENGTH = 32


def whole_model():
    return AutoModelForCausalLM.from_pretrained(BASE)


def model_with_adapters():
    from peft import LoraConfig, get_peft_model

    adapters = LoraConfig(task_type="CAUSAL_LM", r=4, target_modules=["c_attn"], fan_in_fan_out=True)
    return get_peft_model(whole_model(), adapters)


def read(path, first, last):
    """The text between two shares of it, in pieces of equal length."""
    with gzip.open(os.path.join(path, "shakespeare.txt.gz"), "rt") as file:
        text = file.read()
    words = AutoTokenizer.from_pretrained(BASE)(text[int(first * len(text)) : int(last * len(text))], verbose=False)[
        "input_ids"
    ]
    pieces = torch.tensor(words[: len(words) // LENGTH * LENGTH]).reshape(-1, LENGTH)
    return {"input_ids": pieces, "labels": pieces}


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--all", action="store_true", help="train all parameters instead of adapters")
    trains_all = parser.parse_args().all
    byzsgd.train(
        whole_model if trains_all else model_with_adapters,
        lambda output, batch: output.loss,
        lambda worker: worker.share(read(worker.path, 0, 0.9)),
        test=lambda server: read(server.path, 0.99, 1),
        optimizer=lambda parameters: torch.optim.AdamW(parameters, lr=1e-4 if trains_all else 2e-3),
    )
