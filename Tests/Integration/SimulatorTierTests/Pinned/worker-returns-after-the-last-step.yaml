# A worker returns after the others have ended. Instead of sending it the final model, the server began a new generation
# at once, in which it lacked a quorum of workers.
name: scenario-7003130
seed: 7003130
model: {analytic: quadratic, dimension: 2, noise: 1.0}
training:
  steps: 2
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
  gather_every: 3
  evaluate_every: 2
  best_by: loss
  aggregation: mda
security: none
protocol: paper
servers: {count: 1, byzantine: 0}
workers: {count: 7, byzantine: 0}
quorum:
  workers: 5
  grace_ms: 10
  grace_share: 0.25
  start_grace_ms: 20
  delta_ms: 500
  retry_ms: 10
  linger_ms: 10000000
  retained_steps: 3
checkpoint:
  every: 1
  keep_best: 3
faults: {}
simulation:
  delay_ms: {from: 0.1, to: 2.0}
  mbit_per_s: null
  gradient_ms: 20.0
  restarts:
    - {node: worker-6, at_ms: 46.0, after_ms: 700.0, disk: true}
