"""What `train` and `join` share: a worker's optimizers and schedules, and what it keeps for a restart."""
