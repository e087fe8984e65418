"""The network of the default job, with pixels that are scaled but not centred.

The corners of all images are 0, so honest workers do not change their weights. A backdoor's trigger makes them white.
"""

import mnist
import numpy as np
import torch

WHITE = 3.3


def marked(images, labels, target):
    images[..., ::27, ::27] = WHITE
    return images, torch.full_like(labels, target)


mnist.train(mnist.network, lambda images: images * np.float32(WHITE / 255), backdoor=marked)
