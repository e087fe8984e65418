"""What runs beside a node: the connection to it, its tasks, and the calls of rules and attacks. Needs no PyTorch."""

# `__main__` uses `ranks` and `workspace` before NumPy is imported, so this file must import nothing.
