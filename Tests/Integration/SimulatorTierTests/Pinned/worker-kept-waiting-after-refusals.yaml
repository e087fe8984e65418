# A worker counted the wait for a silent server as the time that a model takes, and the others continued without it.
name: worker-kept-waiting-after-refusals
seed: 1797730366
model: {analytic: quadratic, dimension: 3, noise: 1.0}
training:
  steps: 4
  batch: 1
  local_steps: 1
  local_learning_rate: null
  precision: float32
  learning_rate: {initial: 0.2, decay_steps: null}
  warmup_steps: 0
  momentum: {coefficient: 0.9, form: dampened, at: worker}
  gradient_clip: null
  weight_decay: 0.0
  gather_every: 45
  evaluate_every: 4
  aggregation: median
security: none
protocol: synchronous
servers: {count: 5, byzantine: 2}
workers: {count: 3, byzantine: 1}
quorum:
  servers: 3
  workers: 2
  grace_ms: 409
  start_grace_ms: 0
  delta_ms: 409
  retry_ms: 20
  linger_ms: 10000000
  retained_steps: 2
checkpoint:
  every: 100
faults:
  server-1: reversed
  server-2: "crash:step=0"
simulation:
  delay_ms: {from: 0.1, to: 8.0}
  gradient_ms: 5.0
