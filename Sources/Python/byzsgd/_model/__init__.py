"""A PyTorch module as nodes see it: its tensors in a vector, its batches, its gradients and its metrics."""

import torch

from .._versions import check_version

check_version(torch)
