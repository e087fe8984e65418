# Servers that had finished kept each other's complaints alive, and began a generation after most workers had ended.
name: scenario-7005591
seed: 7005598
model: {analytic: quadratic, dimension: 2, noise: 1.0}
training:
  steps: 5
  batch: 1
  balance: none
  local_steps: 1
  local_learning_rate: null
  precision: float32
  learning_rate: {initial: 0.2, decay_steps: null}
  warmup_steps: 0
  cooldown_steps: 0
  momentum: {at: none}
  gradient_clip: null
  weight_decay: 0.0
  gather_every: 2
  evaluate_every: 5
  best_by: loss
  aggregation: median
security: none
protocol: paper
servers: {count: 5, byzantine: 1}
workers: {count: 8, byzantine: 2}
quorum:
  workers: 5
  grace_ms: 0
  grace_share: 0.25
  start_grace_ms: 0
  delta_ms: 500
  retry_ms: 5
  linger_ms: 10000000
  retained_steps: 3
  memory_check_every: 100
checkpoint:
  every: 10
  keep_best: 3
faults:
  worker-1: complain
  worker-2: little-is-enough
simulation:
  delay_ms: {from: 0.1, to: 4.0}
  mbit_per_s: null
  gradient_ms: 0.1
  cuts:
    - {nodes: [worker-2, worker-3, worker-5], from_ms: 45.0, to_ms: 69.0, direction: outgoing, lossy: false}
    - {nodes: [server-2, worker-3], from_ms: 31.0, to_ms: 37.0, direction: both, lossy: true}
  restarts:
    - {node: server-1, at_ms: 9.0, after_ms: 400.0, disk: true}
    - {node: worker-4, at_ms: 9.0, after_ms: 800.0, disk: true}
    - {node: server-2, at_ms: 58.0, after_ms: 400.0, disk: true}
