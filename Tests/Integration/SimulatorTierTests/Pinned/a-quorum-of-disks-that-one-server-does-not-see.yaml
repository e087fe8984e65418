# server-0 lists its disk only for some servers, so these see a quorum that the others do not see.
run_id: null
seed: 1799241376
model: {analytic: quadratic, dimension: 2, noise: 1.0}
training:
  steps: 12
  batch: 1
  balance: none
  local_steps: 5
  local_learning_rate: null
  precision: float32
  learning_rate: {initial: 0.2, decay_steps: null}
  warmup_steps: 0
  cooldown_steps: 0
  momentum: {at: none}
  gradient_clip: null
  weight_decay: 0.0
  gather_every: 1
  evaluate_every: 12
  best_by: loss
  aggregation: median
protocol: synchronous
security: none
servers: {count: 6, byzantine: 1}
workers: {count: 1, byzantine: 0}
quorum:
  grace_ms: 0
  grace_share: 0.25
  start_grace_ms: 20
  delta_ms: 0
  retry_ms: 20
  linger_ms: 600000
  retained_steps: 3
  memory_check_every: 100
checkpoint:
  every: 1
  keep_best: 3
faults:
  server-0: "partial:share=0.5,step=0"
simulation:
  delay_ms: {from: 0.1, to: 8.0}
  mbit_per_s: 0.032
  gradient_ms: 1.0
  slow_ms: {server-0: 7.0, server-5: 7.0}
  cuts:
    - {nodes: [worker-0], from_ms: 127.0, to_ms: 140.0, direction: outgoing, lossy: true}
    - {nodes: [server-2], from_ms: 155.0, to_ms: 162.0, direction: incoming, lossy: true}
    - {nodes: [server-0, server-4], from_ms: 82.0, to_ms: 84.0, direction: incoming, lossy: false}
    - {nodes: [worker-0], from_ms: 167.0, to_ms: 169.0, direction: outgoing, lossy: false}
  restarts:
    - {node: server-3, at_ms: 42.0, after_ms: 100.0, disk: true}
    - {node: server-1, at_ms: 186.0, after_ms: 100.0, disk: true}
  outages:
    - {at_ms: 8.0, after_ms: 50.0, orderly: false}
    - {at_ms: 174.0, after_ms: 100.0, orderly: false}
  full_disks_ms: {server-1: 203.0, server-3: 119.0}
  adversary: {delays: none, hold_ms: 100.0}
