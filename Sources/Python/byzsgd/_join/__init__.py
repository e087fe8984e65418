"""`byzsgd.join`: a script or a framework has the training loop. Begin with `machine.py`."""
