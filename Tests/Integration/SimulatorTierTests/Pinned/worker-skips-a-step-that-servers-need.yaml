# In a synchronous run, a worker skipped a step because f_ps + 1 servers were ahead. The others needed its momentum.
name: worker-skips-a-step-that-servers-need
seed: 1798178633
model: {analytic: quadratic, dimension: 3, noise: 1.0}
training:
  steps: 16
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
  evaluate_every: 16
  aggregation: median
security: none
protocol: synchronous
servers: {count: 6, byzantine: 2}
workers: {count: 3, byzantine: 1}
quorum:
  grace_ms: 50
  grace_share: 0.25
  start_grace_ms: 20
  delta_ms: 50
  retry_ms: 60
  linger_ms: 10000000
  retained_steps: 2
checkpoint:
  every: 100
faults:
  worker-2: "arbitrary:share=0.1"
simulation:
  delay_ms: {from: 0.1, to: 2.0}
  mbit_per_s: null
  gradient_ms: 5.0
  cuts:
    - {nodes: [worker-0], from_ms: 272.0, to_ms: 287.0, direction: outgoing, lossy: true}
    - {nodes: [worker-1], from_ms: 198.0, to_ms: 201.0, direction: both, lossy: true}
  adversary: {delays: behind, hold_ms: 200.0, silent_after_catch_ups: 3}
