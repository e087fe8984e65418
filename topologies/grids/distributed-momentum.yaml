# The experiment of "Distributed Momentum for Byzantine-resilient SGD" (ICLR 2021) on MNIST: does momentum at the
# workers help against attacks that hide in the spread of honest gradients?
#
# The batches, steps, learning rate, momentum, clipping and attacks follow the authors' code, whose Bulyan is
# multi-bulyan here. Two things differ: each worker draws its own batches with replacement, and Krum ranks by squared
# distances, as in its own paper.
#
# Two to three minutes: --only f=12 --only seed=1 --only training.aggregation=mda,median
name: distributed-momentum
topology: ../trusted.yaml
metric: best_accuracy
axes:
  attack:
    little-is-enough: {faults.worker-27-50: "little-is-enough:z=1.5"}
    fall-of-empires: {faults.worker-27-50: "fall-of-empires:epsilon=0.1"}
  f:
    24: {workers.byzantine: 24}
    12: {workers.byzantine: 12, faults.worker-27-38: none}
  momentum:
    worker: {training.momentum.at: worker}
    server: {training.momentum.at: server}
  training.aggregation: [mda, median, trimmed-mean, phocas, meamed, multi-krum, bulyan, multi-bulyan]
  seed: [1, 2, 3]
columns: training.aggregation
