# As finished-servers-keep-complaining.yaml, in a synchronous run.
name: synchronous-300386
seed: 300407
model: {analytic: quadratic, dimension: 3, noise: 1.0}
training:
  steps: 8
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
  gather_every: 2
  evaluate_every: 8
  best_by: loss
  aggregation: mda
security: none
protocol: synchronous
servers: {count: 4, byzantine: 0}
workers: {count: 3, byzantine: 1}
quorum:
  grace_ms: 2
  grace_share: 0.25
  start_grace_ms: 20
  delta_ms: 2
  retry_ms: 5
  linger_ms: 10000000
  retained_steps: 3
  memory_check_every: 100
checkpoint:
  every: 10
  keep_best: 3
faults:
  worker-0: "arbitrary:share=0.5"
simulation:
  delay_ms: {from: 0.1, to: 4.0}
  mbit_per_s: null
  gradient_ms: 5.0
  cuts:
    - {nodes: [server-3], from_ms: 283.0, to_ms: 451.0, direction: outgoing, lossy: true}
    - {nodes: [server-1, server-3, worker-1], from_ms: 283.0, to_ms: 283.0, direction: incoming, lossy: true}
  restarts:
    - {node: server-0, at_ms: 281.0, after_ms: 50.0, disk: true}
    - {node: server-1, at_ms: 220.0, after_ms: 800.0, disk: true}
    - {node: worker-2, at_ms: 287.0, after_ms: 400.0, disk: true}
    - {node: server-0, at_ms: 1030.0, after_ms: 400.0, disk: true}
    - {node: server-1, at_ms: 1029.0, after_ms: 800.0, disk: true}
    - {node: server-3, at_ms: 1007.0, after_ms: 800.0, disk: true}
  outages:
    - {at_ms: 427.0, after_ms: 200.0, orderly: false}
    - {at_ms: 508.0, after_ms: 200.0, orderly: false}
  adversary: {delays: behind, hold_ms: 200.0}
