"""A small transformer that learns to write like Shakespeare, letter by letter. text.yaml trains it.

What it writes with the parameters that `byzsgd export` gives:

    python3 topologies/examples/text/text.py model.safetensors
"""

import gzip
import os
import sys

import torch
from torch import nn

import byzsgd

LETTERS = "\n !$&',-.3:;?ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
LENGTH = 32
WIDTH = 64


class Writer(nn.Module):
    def __init__(self):
        super().__init__()
        self.letters = nn.Embedding(len(LETTERS), WIDTH)
        self.places = nn.Embedding(LENGTH, WIDTH)
        layer = nn.TransformerEncoderLayer(WIDTH, 4, 4 * WIDTH, dropout=0.0, batch_first=True, norm_first=True)
        self.layers = nn.TransformerEncoder(layer, 2, enable_nested_tensor=False)
        self.output = nn.Sequential(nn.LayerNorm(WIDTH), nn.Linear(WIDTH, len(LETTERS)))

    def forward(self, text):
        later = torch.ones(text.shape[1], text.shape[1], dtype=torch.bool).triu(1)
        return self.output(self.layers(self.letters(text) + self.places.weight[: text.shape[1]], later))


def read(path, first, last):
    """Pieces of the text between two shares of it, each with the letters that follow."""
    with gzip.open(os.path.join(path, "shakespeare.txt.gz"), "rt") as file:
        text = torch.tensor([LETTERS.index(letter) for letter in file.read()])
    pieces = text[int(first * len(text)) : int(last * len(text))].unfold(0, LENGTH + 1, LENGTH // 4)
    return pieces[:, :-1], pieces[:, 1:]


def loss(output, target):
    return nn.functional.cross_entropy(output.flatten(0, 1), target.flatten())


if __name__ == "__main__":
    if len(sys.argv) > 1:
        writer = byzsgd.load(Writer(), sys.argv[1]).eval()
        text = [0]
        while len(text) < 500:
            chances = writer(torch.tensor([text[-LENGTH:]]))[0, -1].softmax(0)
            text.append(int(chances.multinomial(1)))
        print("".join(LETTERS[letter] for letter in text))
    else:
        byzsgd.train(
            Writer,
            loss,
            lambda worker: worker.share(read(worker.path, 0, 0.9)),
            test=lambda server: read(server.path, 0.98, 1),
            optimizer=lambda parameters: torch.optim.AdamW(parameters, lr=3e-3),
        )
