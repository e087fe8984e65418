"""A bag of tokens with a sparse embedding: a token is a square of 3 x 3 black or white pixels, with its position."""

import mnist
import numpy as np
from torch import nn

# Only the 5 x 5 squares in the middle of an image.
SQUARES = 25
PATTERNS = 512


def tokens(images):
    squares = (images[:, 0, 6:21, 6:21] > 127).reshape(-1, 5, 3, 5, 3).swapaxes(2, 3).reshape(-1, SQUARES, 9)
    return squares @ (1 << np.arange(9)) + PATTERNS * np.arange(SQUARES)


def model():
    embedding = nn.EmbeddingBag(SQUARES * PATTERNS, 8, mode="sum")
    nn.init.normal_(embedding.weight, std=0.01)
    return nn.Sequential(embedding, nn.Linear(8, 32), nn.ReLU(), nn.Linear(32, 10))


mnist.train(model, tokens)
