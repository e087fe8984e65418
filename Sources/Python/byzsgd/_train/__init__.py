"""`byzsgd.train`: the package draws the batches, and computes the gradients."""
