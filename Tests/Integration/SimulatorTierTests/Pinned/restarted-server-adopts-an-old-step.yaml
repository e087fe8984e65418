# The models of step 0 reach a restarted server first, although it has saved step 1 and the others have ended. It then
# waited for the agreement of each old step, instead of adopting the newest model.
name: restarted-server-adopts-an-old-step
seed: 7576
model: {analytic: quadratic, dimension: 2, noise: 1.0}
training:
  steps: 2
  batch: 1
  balance: none
  local_steps: 1
  precision: float32
  warmup_steps: 0
  cooldown_steps: 0
  momentum: {coefficient: 0.9, form: dampened, at: worker}
  weight_decay: 0.0
  gather_every: 10
  evaluate_every: 2
  best_by: loss
  aggregation: mda
security: none
protocol: agreed
servers: {count: 5, byzantine: 1}
workers: {count: 4, byzantine: 0}
quorum:
  workers: 3
  grace_ms: 10000
  grace_share: 0.25
  start_grace_ms: 20
  delta_ms: 90
  retry_ms: 20
  linger_ms: 10000000
  retained_steps: 3
  memory_check_every: 2
checkpoint:
  every: 1
  keep_best: 3
faults:
  server-0: "crash:step=2"
simulation:
  delay_ms: {from: 0.1, to: 0.5}
  gradient_ms: 0.5
  cuts:
    - {nodes: [server-3], from_ms: 5.0, to_ms: 20.0, direction: both, lossy: true}
  restarts:
    - {node: server-1, at_ms: 8.0, after_ms: 400.0, disk: true}
    - {node: worker-3, at_ms: 8.0, after_ms: 400.0, disk: true}
