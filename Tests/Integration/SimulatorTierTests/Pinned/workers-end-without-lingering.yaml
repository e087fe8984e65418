# Two workers exited at once, since all servers were done. The servers counted on their lingering, and began a generation
# for the third.
name: scenario-911559
run_id: null
seed: 911560
model: {analytic: quadratic, dimension: 3, noise: 1.0}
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
  momentum: {at: none}
  gradient_clip: null
  weight_decay: 0.0
  gather_every: 1
  evaluate_every: 4
  best_by: loss
  aggregation: median
protocol: agreed
security: none
servers: {count: 7, byzantine: 2}
workers: {count: 3, byzantine: 0}
quorum:
  workers: 2
  grace_ms: 0
  grace_share: 0.25
  start_grace_ms: 0
  delta_ms: 10
  retry_ms: 5
  linger_ms: 10000000
  retained_steps: 2
  memory_check_every: 100
checkpoint:
  every: 3
  keep_best: 3
faults:
  server-2: "complain + replay + rollback + partial:share=0.5,step=3"
  server-6: "complain + replay + equivocation:scale=0.01,share=0.3"
simulation:
  delay_ms: {from: 0.1, to: 1.0}
  mbit_per_s: null
  gradient_ms: 0.1
  slow_links:
    - {from: [server-5, worker-1], to: [server-3, server-4, server-5, server-6, worker-2], delay_ms: 400.0}
