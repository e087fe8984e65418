import numpy as np

EXAMPLES = 240
FEATURES = 4


def share(node_config):
    """Points, and the sides of a plane on which they are."""
    random = np.random.default_rng(node_config["partition-id"])
    inputs = random.normal(size=(EXAMPLES, FEATURES))
    return inputs, (inputs @ np.arange(1, FEATURES + 1) > 0).astype(int)
