# One trusted server and 51 workers, of which up to 24 are Byzantine: the setting of "Distributed Momentum for
# Byzantine-resilient SGD" (El-Mhamdi, Guerraoui and Rouault, ICLR 2021). topologies/grids/distributed-momentum.yaml has
# its experiment.
model: {architecture: mlp}
data: {dataset: mnist, path: ../Datasets/mnist, partition: own}
servers: {count: 1}
workers: {count: 51, byzantine: 24}
training:
  steps: 300
  batch: 83
  learning_rate: 0.5
  cooldown_steps: 0
  momentum: {coefficient: 0.9, form: classical, at: worker}
  gradient_clip: 2
  evaluate_every: 5
faults: {worker-27-50: "little-is-enough:z=1.5"}
