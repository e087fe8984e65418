# A server that received nothing and a Byzantine one complained, so the finished servers began a new generation. Most
# workers had ended, so it could not repeat the last step, and no server sent its final model any more.
name: scenario-1798708144
run_id: null
seed: 1798708144
model: {analytic: quadratic, dimension: 1, noise: 1.0}
training:
  steps: 7
  batch: 1
  balance: none
  local_steps: 1
  local_learning_rate: null
  precision: float32
  learning_rate: {initial: 0.2, decay_steps: null}
  warmup_steps: 0
  cooldown_steps: 0
  momentum: {at: none}
  gradient_clip: null
  weight_decay: 0.0
  gather_every: 5
  evaluate_every: 7
  best_by: loss
  aggregation: mda
security: none
protocol: agreed
servers: {count: 5, byzantine: 1}
workers: {count: 4, byzantine: 1}
quorum:
  grace_ms: 10
  grace_share: 0.25
  start_grace_ms: 20
  delta_ms: 10
  retry_ms: 10
  retained_steps: 5
  memory_check_every: 3
checkpoint:
  every: 2
  keep_best: 3
faults:
  server-4: "complain + shut-out"
simulation:
  delay_ms: {from: 0.1, to: 0.1}
  mbit_per_s: null
  gradient_ms: 20.0
  cuts:
    - {nodes: [server-1], from_ms: 149.0, to_ms: 549.0, direction: incoming, lossy: true}
