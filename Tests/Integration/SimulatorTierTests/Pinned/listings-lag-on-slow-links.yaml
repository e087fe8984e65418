# Listings lag on slow links, so that servers keep different steps as the newest one that a quorum has.
run_id: null
seed: 1799152772
model: {analytic: quadratic, dimension: 1, noise: 1.0}
training:
  steps: 23
  batch: 1
  balance: none
  local_steps: 1
  local_learning_rate: null
  precision: int4
  learning_rate: {initial: 0.2, decay_steps: null}
  warmup_steps: 0
  cooldown_steps: 0
  momentum: {at: none}
  gradient_clip: null
  weight_decay: 0.0
  gather_every: 25
  evaluate_every: 23
  best_by: loss
  aggregation: median
protocol: agreed
security: none
servers: {count: 7, byzantine: 2}
workers: {count: 1, byzantine: 0}
quorum:
  grace_ms: 0
  grace_share: 0.25
  start_grace_ms: 20
  delta_ms: 50
  retry_ms: 60
  linger_ms: 600000
  retained_steps: 3
  memory_check_every: 100
checkpoint:
  every: 2
  keep_best: 3
faults: {}
simulation:
  delay_ms: {from: 0.1, to: 2.0}
  mbit_per_s: 0.032
  gradient_ms: 1.0
  slow_ms: {server-5: 30.0, server-6: 15.0}
  cuts:
    - {nodes: [worker-0], from_ms: 82.0, to_ms: 84.0, direction: incoming, lossy: false}
    - {nodes: [server-3, server-5], from_ms: 50.0, to_ms: 53.0, direction: both, lossy: false}
    - {nodes: [server-2, server-3], from_ms: 100.0, to_ms: 148.0, direction: both, lossy: false}
    - {nodes: [server-2, server-3, server-5, worker-0], from_ms: 71.0, to_ms: 125.0, direction: outgoing, lossy: false}
    - {nodes: [server-0, server-1, server-6, worker-0], from_ms: 15.0, to_ms: 15.0, direction: incoming, lossy: true}
  restarts:
    - {node: server-0, at_ms: 223.0, after_ms: 400.0, disk: true}
    - {node: server-1, at_ms: 223.0, after_ms: 400.0, disk: true}
    - {node: server-2, at_ms: 223.0, after_ms: 800.0, disk: true}
    - {node: server-5, at_ms: 223.0, after_ms: 400.0, disk: true}
    - {node: worker-0, at_ms: 223.0, after_ms: 800.0, disk: true}
  outages:
    - {at_ms: 34.0, after_ms: 25.0, orderly: false}
  full_disks_ms: {server-2: 32.0}
  adversary: {delays: behind, hold_ms: 200.0, silent_after_catch_ups: 3}
