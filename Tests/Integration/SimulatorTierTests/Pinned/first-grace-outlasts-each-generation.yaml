# worker-4 has crashed, so servers wait out the first grace period of each generation. The restarted server-0 has a
# shorter timeout than the others, and complains together with the attacker. That period must end before they follow.
seed: 904481
model: {analytic: quadratic, dimension: 3, noise: 1.0}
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
  momentum: {at: none}
  gradient_clip: null
  weight_decay: 0.0
  gather_every: 26
  evaluate_every: 5
  best_by: loss
  aggregation: median
protocol: agreed
security: none
servers: {count: 5, byzantine: 1}
workers: {count: 7, byzantine: 2}
quorum:
  grace_ms: 2592000000
  grace_share: 4.0
  start_grace_ms: 10000
  delta_ms: 500
  retry_ms: 20000
  linger_ms: 10000000
  retained_steps: 3
  memory_check_every: 3
checkpoint:
  every: 10
  keep_best: 3
faults:
  server-1: "complain + reversed + false-votes + withheld-models:share=0.5"
  worker-1: false-votes
  worker-4: "crash:step=4 + false-votes"
simulation:
  delay_ms: {from: 2.0, to: 20.0}
  mbit_per_s: null
  gradient_ms: 20000.0
  slow_ms: {server-2: 50.0, server-3: 100.0, worker-3: 100.0, worker-5: 100.0}
  worker_gradient_ms: {worker-1: 59960.0, worker-3: 98720.8, worker-4: 99120.8, worker-5: 98720.8, worker-6: 99120.8}
  restarts:
    - {node: server-0, at_ms: 2222391.6319999998, after_ms: 110753.0, disk: true}
    - {node: worker-1, at_ms: 2509086.6319999998, after_ms: 91288.0, disk: true}
