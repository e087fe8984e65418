# An experiment of "Genuinely Distributed Byzantine Machine Learning" (ByzSGD, PODC 2020): does training take more steps
# because nobody is trusted? Five servers, one of them declared Byzantine, against plain SGD with the same batch.
name: byzsgd-workers
topology: ../mnist.yaml
set: {training.cooldown_steps: 0, training.gather_every: 10, faults: {}, protocol: paper}
axes:
  training:
    plain SGD: {servers: {count: 1}, workers.byzantine: 0, training.aggregation: average}
    ByzSGD: {servers: {count: 5, byzantine: 1}, training.aggregation: mda}
  workers:
    7: {workers.count: 7}
    10: {workers.count: 10}
    19: {workers.count: 19}
  training.steps: [50, 100, 200, 500]
  seed: [1, 2, 3]
columns: training.steps
