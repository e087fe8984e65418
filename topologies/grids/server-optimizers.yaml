# What do attackers gain if the servers use Adam or Yogi? Each step is a round of ten gradients at every worker.
# Documentation/measurements.md has the table.
name: server-optimizers
topology: ../mnist.yaml
set:
  servers: {count: 1}
  faults: {}
  training: {steps: 60, local_steps: 10, batch: 32, local_learning_rate: 0.1, evaluate_every: 1000}
axes:
  data:
    iid: {data.partition: equal}
    dirichlet-0.3: {data.partition: "dirichlet:alpha=0.3"}
  "faults.worker-5-6": [none, lock-out, "lock-out:onset=0", smoothed-fang, "little-is-enough:search=1", fang]
  optimizer:
    default: {training.learning_rate: 0.1}
    adam: {training.learning_rate: 0.002, training.momentum.form: adam}
    yogi: {training.learning_rate: 0.002, training.momentum.form: yogi}
  seed: [1, 2, 3]
columns: optimizer
