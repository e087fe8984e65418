"""FLTrust (Cao et al., NDSS 2021) as a rule with a state, for the network of mnist.yaml. Run it in the clone.

A server computes an update of its own on a few clean examples. It scales each worker's vector to the length of that
update, and weights it by their cosine, or by 0 if that is negative.
"""

import gzip

import numpy as np


def read(name: str, header: int, size: int) -> np.ndarray:
    with gzip.open(f"Datasets/mnist/train-{name}-ubyte.gz") as file:
        return np.frombuffer(file.read(header + size), np.uint8, offset=header)


IMAGES = (read("images-idx3", 16, 100 * 784).reshape(100, 784) / np.float32(255) - 0.1307) / 0.3081
LABELS = np.eye(10, dtype=np.float32)[read("labels-idx1", 8, 100)]


def clean_gradient(model: np.ndarray, tensors: dict[str, list[int]]) -> np.ndarray:
    """The gradient of the cross-entropy, clipped to the length 2 as the workers' gradients are."""
    parts = np.split(model, np.cumsum([np.prod(shape) for shape in tensors.values()]))
    w1, b1, w2, b2 = (part.reshape(shape) for part, shape in zip(parts, tensors.values()))
    hidden = np.maximum(IMAGES @ w1.T + b1, 0)
    scores = hidden @ w2.T + b2
    odds = np.exp(scores - scores.max(axis=1, keepdims=True))
    outer = (odds / odds.sum(axis=1, keepdims=True) - LABELS) / len(LABELS)
    inner = outer @ w2 * (hidden > 0)
    gradient = np.concatenate([inner.T @ IMAGES, inner.sum(axis=0), outer.T @ hidden, outer.sum(axis=0)], axis=None)
    return gradient / max(1, np.linalg.norm(gradient) / 2)


class FLTrust:
    def __init__(self) -> None:
        self.momentum = 0

    def __call__(self, vectors: np.ndarray, model: np.ndarray, tensors: dict[str, list[int]]) -> np.ndarray:
        self.momentum = 0.9 * self.momentum + 0.1 * clean_gradient(model, tensors)
        directions = vectors / (np.linalg.norm(vectors, axis=1, keepdims=True) + 1e-12)
        trust = np.maximum(directions @ self.momentum, 0)
        return np.linalg.norm(self.momentum) * (trust @ directions) / (trust.sum() + 1e-12)
