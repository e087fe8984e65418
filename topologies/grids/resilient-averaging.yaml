# The experiment of "Byzantine Machine Learning Made Easy by Resilient Averaging of Momentums" (RESAM, ICML 2022): how
# much momentum do rules need against each attack?
#
# The learning rate, the batches and the network are not the paper's, and gradients are not clipped, so compare the
# trend rather than the accuracies. A run with a low accuracy has not settled, and magnifies tiny changes, so such runs
# do not rank the rules.
name: resilient-averaging
topology: ../trusted.yaml
set:
  workers: {count: 15, byzantine: 5}
  training:
    steps: 300
    batch: 25
    learning_rate: {initial: 0.5, decay_steps: 300}
    cooldown_steps: 0
    momentum: {form: dampened, at: worker}
    evaluate_every: 100
axes:
  attack:
    little-is-enough: {faults: {worker-10-14: "little-is-enough:z=1.5"}}
    fall-of-empires: {faults: {worker-10-14: "fall-of-empires:epsilon=1.1"}}
    sign-flip: {faults: {worker-10-14: sign-flip}}
    label-flip: {faults: {worker-10-14: label-flip}}
  training.aggregation: [mda, trimmed-mean, median, geometric-median, krum, meamed]
  training.momentum.coefficient: [0, 0.6, 0.9, 0.99, 0.999]
  seed: [1, 2, 3]
columns: training.momentum.coefficient
