# A server that restarted after it had finished never sent its final model again, and a late worker lacked a quorum.
name: scenario-7400642
seed: 7400649
model: {analytic: quadratic, dimension: 2, noise: 1.0}
training:
  steps: 5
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
  gather_every: 50
  evaluate_every: 5
  best_by: loss
  aggregation: guarded-mda
security: none
protocol: agreed
servers: {count: 7, byzantine: 1}
workers: {count: 5, byzantine: 1}
quorum:
  grace_ms: 10
  grace_share: 0.25
  start_grace_ms: 0
  delta_ms: 500
  retry_ms: 60
  linger_ms: 10000000
  retained_steps: 3
  memory_check_every: 100
checkpoint:
  every: 30
  keep_best: 3
faults:
  server-6: "complain + replay + crash:step=5"
simulation:
  delay_ms: {from: 0.1, to: 2.0}
  mbit_per_s: null
  gradient_ms: 5.0
  cuts:
    - {nodes: [worker-4], from_ms: 10.0, to_ms: 45.0, direction: outgoing, lossy: false}
  restarts:
    - {node: worker-2, at_ms: 54.0, after_ms: 100.0}
    - {node: server-2, at_ms: 103.0, after_ms: 800.0, disk: true}
