# Which settings win back what attackers cost the default rule on a convolutional network? The attacks and the learning
# rates are those of images.yaml.
name: images-remedies
topology: ../examples/images/images.yaml
set:
  servers: {count: 1}
  faults: {}
  training.evaluate_every: 500
axes:
  settings:
    the defaults:
    momentum 0.99: {training.momentum.coefficient: 0.99}
    batches of 128: {training.batch: 128}
    125 rounds of 4 local steps: {training.local_steps: 4, training.steps: 125}
  training.learning_rate.initial: [0.5, 1.5]
  attack:
    none:
    lock-out:onset=0: {faults.worker-5-6: "lock-out:onset=0"}
    smoothed-fang: {faults.worker-5-6: "smoothed-fang"}
    fang: {faults.worker-5-6: "fang"}
    fall-of-empires:search=1: {faults.worker-5-6: "fall-of-empires:search=1"}
worst_over: attack
best_over: training.learning_rate.initial
