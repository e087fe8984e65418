# A Byzantine server told the worker that it was done, but not two honest servers. These believed that the worker still
# waited, and began a generation after it had exited.
name: scenario-2703202
run_id: null
seed: 2703202
model: {analytic: quadratic, dimension: 2, noise: 1.0}
training:
  steps: 4
  batch: 1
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
  gather_every: 5
  evaluate_every: 4
  best_by: loss
  aggregation: median
protocol: agreed
security: none
servers: {count: 7, byzantine: 2}
workers: {count: 1, byzantine: 0}
quorum:
  grace_ms: 2
  grace_share: 0.25
  start_grace_ms: 0
  delta_ms: 10
  retry_ms: 20
  retained_steps: 3
  memory_check_every: 1
checkpoint:
  every: 1
  keep_best: 3
faults:
  server-5: "partial:share=0.5,step=4 + shut-out"
  server-6: "complain + shut-out + false-increments"
simulation:
  delay_ms: {from: 0.1, to: 0.1}
  mbit_per_s: null
  gradient_ms: 50.0
  cuts:
    - {nodes: [server-1, server-4], from_ms: 188.0, to_ms: 788.0, direction: both, lossy: true}
