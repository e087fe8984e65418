name: new-server-skips-without-signing
seed: 82001753
model: {analytic: quadratic, dimension: 1, noise: 1.0}
training:
  mode: asynchronous
  steps: 12
  batch: 1
  local_steps: 1
  local_learning_rate: null
  precision: float32
  learning_rate: {initial: 0.2, decay_steps: null}
  warmup_steps: 0
  momentum: {at: none}
  gradient_clip: null
  weight_decay: 0.0
  gather_every: 3
  evaluate_every: 12
  aggregation: median
security: none
servers: {count: 5, byzantine: 1}
workers: {count: 4, byzantine: 1}
quorum:
  grace_ms: 10
  grace_share: 0.25
  adapt_above_ms: 0
  start_grace_ms: 20
  delta_ms: 500
  delta_floor_ms: 50
  retry_ms: 20
  linger_ms: 10000000
  retained_steps: 2
  signatures: true
checkpoint:
  every: 100
faults: {}
simulation:
  delay_ms: {from: 0.1, to: 4.0}
  mbit_per_s: null
  gradient_ms: 1.0
  late: {share: 0.2, up_to_ms: 100.0}
  cuts:
    - {nodes: [server-4], from_ms: 180.0, to_ms: 196.0, direction: incoming, lossy: false}
  restarts:
    - {node: server-3, at_ms: 116.0, after_ms: 12.0}
  loop_ends: {worker-0: 9, worker-1: 8, worker-2: 8, worker-3: 4}
