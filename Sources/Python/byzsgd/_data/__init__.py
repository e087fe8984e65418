"""A program's data in any form, and a worker's share of a common data set. It works without PyTorch."""
