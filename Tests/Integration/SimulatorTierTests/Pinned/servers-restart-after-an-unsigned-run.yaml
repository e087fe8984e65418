# Three servers that had completed the run went back to their checkpoint of step 3, although a worker had exited. The
# other worker never got the final model.
name: scenario-160
run_id: null
seed: 167
model: {analytic: quadratic, dimension: 3, noise: 1.0}
training:
  steps: 4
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
  gather_every: 1
  evaluate_every: 4
  best_by: loss
  aggregation: median
protocol: paper
security: none
servers: {count: 5, byzantine: 1}
workers: {count: 2, byzantine: 0}
quorum:
  grace_ms: 0
  grace_share: 0.25
  start_grace_ms: 0
  delta_ms: 500
  retry_ms: 60
  linger_ms: 10000000
  retained_steps: 5
  memory_check_every: 100
checkpoint:
  every: 3
  keep_best: 3
faults: {}
simulation:
  delay_ms: {from: 0.1, to: 8.0}
  mbit_per_s: null
  gradient_ms: 1.0
  restarts:
    - {node: server-1, at_ms: 116.0, after_ms: 400.0, disk: true}
    - {node: server-0, at_ms: 79.0, after_ms: 200.0, disk: true}
    - {node: server-2, at_ms: 79.0, after_ms: 400.0, disk: true}
    - {node: worker-0, at_ms: 79.0, after_ms: 200.0, disk: true}
