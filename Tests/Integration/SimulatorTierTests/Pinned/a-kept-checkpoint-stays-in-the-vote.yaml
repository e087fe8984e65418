# A running server must still claim the old checkpoint that it keeps for the full disk of server-0.
run_id: null
seed: 1799241759
model: {analytic: quadratic, dimension: 2, noise: 1.0}
training:
  steps: 49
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
  gather_every: 38
  evaluate_every: 49
  best_by: loss
  aggregation: guarded-mda
protocol: paper
security: none
servers: {count: 5, byzantine: 1}
workers: {count: 1, byzantine: 0}
quorum:
  grace_ms: 0
  grace_share: 0.0
  start_grace_ms: 20
  delta_ms: 500
  retry_ms: 60
  linger_ms: 600000
  retained_steps: 2
  memory_check_every: 100
checkpoint:
  every: 5
  keep_best: 3
faults:
  server-4: "rollback + crash:step=32"
simulation:
  delay_ms: {from: 0.1, to: 8.0}
  mbit_per_s: null
  gradient_ms: 0.1
  slow_ms: {server-2: 30.0, worker-0: 7.0}
  worker_gradient_ms: {worker-0: 10.0}
  restarts:
    - {node: server-2, at_ms: 1299.0, after_ms: 400.0, disk: true}
    - {node: server-4, at_ms: 1299.0, after_ms: 400.0, disk: true}
    - {node: worker-0, at_ms: 1299.0, after_ms: 800.0, disk: true}
    - {node: server-0, at_ms: 451.0, after_ms: 400.0, disk: true}
    - {node: server-1, at_ms: 451.0, after_ms: 400.0, disk: true}
    - {node: server-2, at_ms: 451.0, after_ms: 400.0, disk: true}
    - {node: server-3, at_ms: 451.0, after_ms: 800.0, disk: true}
    - {node: server-4, at_ms: 451.0, after_ms: 400.0, disk: true}
    - {node: worker-0, at_ms: 451.0, after_ms: 400.0, disk: true}
  full_disks_ms: {server-0: 323.0}
  adversary: {delays: behind, hold_ms: 200.0}
