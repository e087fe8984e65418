# The experiment of "Fixing by Mixing: A Recipe for Optimal Byzantine ML under Heterogeneity" (AISTATS 2023): what does
# averaging with nearest neighbours (NNM) do for rules where workers' data differ?
#
# The learning rate, the batches and the network are not the paper's, and gradients are not clipped, so compare the
# trend rather than the accuracies. A run with a low accuracy has not settled, and magnifies tiny changes, so such runs
# do not rank the rules. The attackers also hold a share of the data, from which the model never learns.
name: fixing-by-mixing
topology: ../trusted.yaml
set:
  workers: {count: 17, byzantine: 4}
  training:
    steps: 300
    batch: 25
    learning_rate: {initial: 0.5, decay_steps: 300}
    cooldown_steps: 0
    momentum: {form: dampened, at: worker}
    evaluate_every: 100
axes:
  data.partition: ["dirichlet:alpha=0.1", "classes:count=1"]
  attack:
    little-is-enough: {faults: {worker-13-16: "little-is-enough:z=1.5"}}
    fall-of-empires: {faults: {worker-13-16: "fall-of-empires:epsilon=1.1"}}
    sign-flip: {faults: {worker-13-16: sign-flip}}
    label-flip: {faults: {worker-13-16: label-flip}}
    mimic: {faults: {worker-13-16: mimic}}
  rule:
    krum: {training.aggregation: krum}
    nnm, krum: {training.aggregation: {rule: krum, before: [nnm]}}
    median: {training.aggregation: median}
    nnm, median: {training.aggregation: {rule: median, before: [nnm]}}
    trimmed-mean: {training.aggregation: trimmed-mean}
    nnm, trimmed-mean: {training.aggregation: {rule: trimmed-mean, before: [nnm]}}
    geometric-median: {training.aggregation: geometric-median}
    nnm, geometric-median: {training.aggregation: {rule: geometric-median, before: [nnm]}}
  seed: [1, 2, 3]
columns: rule
