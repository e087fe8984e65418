"""Runs a Flower app as the program of a node. `site.py` has the idea.

Nothing here needs PyTorch.
"""
