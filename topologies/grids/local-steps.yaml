# The question of "Tackling Byzantine Clients in Federated Learning" (ICML 2024): do local steps help or harm where some
# workers attack? Each step is a round: H gradients at every worker. The paper has other data sets.
name: local-steps
topology: ../trusted.yaml
set:
  workers: {count: 15, byzantine: 4}
  data.partition: "dirichlet:alpha=1"
  training:
    steps: 60
    batch: 25
    learning_rate: 0.1
    cooldown_steps: 0
    momentum: {at: none}
    evaluate_every: 10
    aggregation: {rule: trimmed-mean, before: [nnm]}
axes:
  attack:
    none: {faults: {}}
    little-is-enough: {faults: {worker-11-14: "little-is-enough:z=1.5"}}
    fall-of-empires: {faults: {worker-11-14: "fall-of-empires:epsilon=1.1"}}
    sign-flip: {faults: {worker-11-14: sign-flip}}
    label-flip: {faults: {worker-11-14: label-flip}}
  training.local_steps: [1, 5, 10, 35]
  seed: [1, 2, 3]
columns: training.local_steps
