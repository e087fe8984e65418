# A server returns at the end, and adopts the final model. It then followed an outdated complaint into a new generation,
# which had to repeat the last step without the workers that had ended meanwhile.
name: scenario-1798538285
seed: 1798538300
model: {analytic: quadratic, dimension: 1, noise: 1.0}
training:
  steps: 6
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
  evaluate_every: 6
  best_by: loss
  aggregation: mda
security: none
protocol: paper
servers: {count: 2, byzantine: 0}
workers: {count: 9, byzantine: 0}
quorum:
  workers: 6
  grace_ms: 10
  grace_share: 0.25
  start_grace_ms: 20
  delta_ms: 500
  retry_ms: 20
  linger_ms: 10000000
  retained_steps: 2
checkpoint:
  every: 1
  keep_best: 3
faults: {}
simulation:
  delay_ms: {from: 0.1, to: 4.0}
  mbit_per_s: null
  gradient_ms: 1.0
  restarts:
    - {node: server-1, at_ms: 54.0, after_ms: 400.0, disk: true}
