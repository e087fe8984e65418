# Finished servers without room for their result restart, after their peers have exited. No result is promised then.
run_id: null
seed: 1799158314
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
  momentum: {coefficient: 0.9, form: dampened, at: worker}
  gradient_clip: null
  weight_decay: 0.0
  gather_every: 12
  evaluate_every: 4
  best_by: loss
  aggregation: median
protocol: paper
security: none
servers: {count: 9, byzantine: 2}
workers: {count: 4, byzantine: 1}
quorum:
  grace_ms: 0
  grace_share: 0.25
  start_grace_ms: 20
  delta_ms: 500
  retry_ms: 10
  linger_ms: 600000
  retained_steps: 3
  memory_check_every: 100
checkpoint:
  every: 1
  keep_best: 3
faults:
  server-6: rollback
  server-7: rollback
simulation:
  delay_ms: {from: 0.1, to: 1.0}
  mbit_per_s: null
  gradient_ms: 20.0
  restarts:
    - {node: server-3, at_ms: 24.0, after_ms: 200.0, disk: true}
    - {node: server-5, at_ms: 225.0, after_ms: 100.0, disk: true}
    - {node: server-4, at_ms: 330.0, after_ms: 25.0, disk: true}
    - {node: server-1, at_ms: 358.0, after_ms: 50.0, disk: true}
    - {node: server-2, at_ms: 412.0, after_ms: 100.0, disk: true}
    - {node: server-8, at_ms: 519.0, after_ms: 200.0, disk: true}
    - {node: server-0, at_ms: 720.0, after_ms: 12.0, disk: true}
  full_disks_ms: {server-0: 16.0, server-1: 16.0, server-2: 16.0, server-3: 16.0, server-4: 16.0, server-5: 16.0, server-6: 16.0, server-7: 16.0, server-8: 16.0}
