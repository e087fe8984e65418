"""A Flower app that learns MNIST's digits. It knows nothing of ByzSGD."""
