# Does nearest-neighbour mixing before the rule help? Two of eight workers attack, with IID and with non-IID data.
name: mixing
topology: ../mnist.yaml
set: {training.steps: 300, training.evaluate_every: 300, workers.count: 8, faults: {}}
axes:
  data.partition: [equal, "dirichlet:alpha=1", "dirichlet:alpha=0.3"]
  faults.worker-6-7: [none, sign-flip, label-flip, little-is-enough, fall-of-empires, mimic]
  training.aggregation: [mda, {rule: mda, before: [nnm]}, trimmed-mean, {rule: trimmed-mean, before: [nnm]}]
  seed: [1, 2]
columns: training.aggregation
