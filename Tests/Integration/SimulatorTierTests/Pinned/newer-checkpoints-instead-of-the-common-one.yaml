# After a stop of all nodes, a server was asked only for its newest checkpoints, not for the common one.
name: newer-checkpoints-instead-of-the-common-one
seed: 701473
model: {analytic: quadratic, dimension: 2, noise: 1.0}
training:
  steps: 16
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
  evaluate_every: 16
  aggregation: mda
security: none
protocol: agreed
servers: {count: 8, byzantine: 2}
workers: {count: 8, byzantine: 1}
quorum:
  servers: 6
  workers: 7
  grace_ms: 2
  start_grace_ms: 0
  delta_ms: 500
  retry_ms: 20
  linger_ms: 10000000
  retained_steps: 5
checkpoint:
  every: 10
faults:
  server-7: "partial:share=1"
  worker-0: "partial:share=1"
simulation:
  delay_ms: {from: 0.1, to: 2.0}
  gradient_ms: 1.0
  cuts:
    - {nodes: [worker-3, worker-7], from_ms: 108.0, to_ms: 214.0, direction: incoming, lossy: false}
    - {nodes: [server-5], from_ms: 17.0, to_ms: 340.0, direction: both, lossy: true}
  outages:
    - {at_ms: 118.0, after_ms: 100.0, orderly: false}
