# Does a run of few rounds need a smaller momentum than a long one? Each step is a round of ten gradients at every
# worker.
name: short-runs
topology: ../mnist.yaml
set:
  servers: {count: 1}
  faults: {}
  training: {local_steps: 10, batch: 32, learning_rate: 0.1, evaluate_every: 1000}
axes:
  data:
    iid: {data.partition: equal}
    dirichlet-0.3: {data.partition: "dirichlet:alpha=0.3"}
  training.steps: [10, 30, 60, 100]
  "faults.worker-5-6": [none, lock-out, "lock-out:onset=0", resonant-growth, smoothed-fang]
  defence:
    default: {training.aggregation: guarded-mda}
    long-momentum: {training.momentum: 0.9}
    fedavg: {training.momentum.at: none, training.aggregation: fedavg}
  seed: [1, 2, 3]
columns: defence
