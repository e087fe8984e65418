# Faults against rules, with and without momentum, on a problem that needs no data; a few seconds.
# Documentation/experiments.md#compare-rules-in-a-sweep explains grids.
name: quadratic
topology: ../quadratic.yaml
set: {training.steps: 100}
axes:
  training.aggregation: [mda, median, bulyan, average]
  "faults.worker-5, faults.worker-6": [none, reversed, little-is-enough]
  momentum:
    worker: {training.momentum.at: worker}
    none: {training.momentum.at: none}
  seed: [1, 2]
