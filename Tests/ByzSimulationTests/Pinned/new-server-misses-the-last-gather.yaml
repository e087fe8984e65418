name: new-server-misses-the-last-gather
seed: 1798174997
model: {analytic: quadratic, dimension: 2, noise: 1.0}
training:
  mode: asynchronous
  steps: 23
  batch: 1
  local_steps: 1
  local_learning_rate: null
  precision: float32
  learning_rate: {initial: 0.2, decay_steps: null}
  warmup_steps: 0
  momentum: {at: none}
  gradient_clip: null
  weight_decay: 0.0
  gather_every: 1
  evaluate_every: 23
  aggregation: mda
security: none
servers: {count: 9, byzantine: 2}
workers: {count: 1, byzantine: 0}
quorum:
  grace_ms: 0
  grace_share: 0.25
  adapt_above_ms: 0
  start_grace_ms: 20
  delta_ms: 500
  delta_floor_ms: 50
  retry_ms: 5
  linger_ms: 10000000
  retained_steps: 2
  signatures: false
checkpoint:
  every: 3
faults:
  server-4: "partial:share=0.5,step=21"
  server-5: "partial:share=0.5,step=21"
simulation:
  delay_ms: {from: 0.1, to: 8.0}
  mbit_per_s: null
  gradient_ms: 0.1
  cuts:
    - {nodes: [server-6], from_ms: 109.0, to_ms: 548.0, direction: both, lossy: true}
  outages:
    - {at_ms: 199.0, after_ms: 25.0, orderly: true, joining: [server-2, server-6]}
  loop_ends: {worker-0: 7}
