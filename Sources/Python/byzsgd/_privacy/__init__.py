"""Differentially private gradients, and the ledger of what a site has spent on them. Begin with `mechanism.py`."""
