# server-0 answers the workers and sends no model, so they use up start_grace_ms. worker-6 then makes the servers use it
# up again, and claims a restart. The gather that follows must not count as a stall.
seed: 4100974
model: {analytic: quadratic, dimension: 3, noise: 1.0}
training:
  steps: 1
  batch: 8
  balance: none
  local_steps: 1
  local_learning_rate: null
  precision: int4
  learning_rate: {initial: 0.2, decay_steps: null}
  warmup_steps: 0
  cooldown_steps: 0
  momentum: {coefficient: 0.9, form: dampened, at: worker}
  gradient_clip: null
  weight_decay: 0.0
  gather_every: 1
  evaluate_every: 1
  best_by: loss
  aggregation: mda
protocol: agreed
security: none
servers: {count: 4, byzantine: 1}
workers: {count: 7, byzantine: 1}
quorum:
  workers: 5
  grace_ms: 2592000000
  grace_share: 0.25
  start_grace_ms: 10000
  delta_ms: 4
  retry_ms: 5
  linger_ms: 3000
  retained_steps: 3
  memory_check_every: 2
checkpoint:
  every: 10
  keep_best: 3
faults:
  server-0: "crash:step=0 + false-votes + withheld-models:share=1"
  worker-6: "complain + false-votes"
simulation:
  delay_ms: {from: 0.0625, to: 0.625}
  mbit_per_s: null
  gradient_ms: 20.0
