# An attacker hides a quorum of disks. The final model must not take the room of the only common checkpoint.
run_id: null
seed: 1799152731
model: {analytic: quadratic, dimension: 3, noise: 1.0}
training:
  steps: 18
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
  gather_every: 1
  evaluate_every: 18
  best_by: loss
  aggregation: median
protocol: agreed
security: none
servers:
  byzantine: 1
  nodes:
    - {id: server-0, address: "ipc:///tmp/server-0", site: site-0}
    - {id: server-1, address: "ipc:///tmp/server-1", site: site-1}
    - {id: server-2, address: "ipc:///tmp/server-2", site: site-2}
    - {id: server-3, address: "ipc:///tmp/server-3", site: site-3}
    - {id: server-4, address: "ipc:///tmp/server-4", site: site-4}
    - {id: server-5, address: "ipc:///tmp/server-5", site: site-5}
workers:
  byzantine: 1
  nodes:
    - {id: worker-0}
    - {id: worker-1, site: site-3}
    - {id: worker-2, site: site-4}
    - {id: worker-3, site: site-5}
    - {id: worker-4, site: site-1}
quorum:
  workers: 3
  grace_ms: 2592000000
  grace_share: 0.25
  start_grace_ms: 500
  delta_ms: 203
  retry_ms: 30000
  linger_ms: 600000
  retained_steps: 3
  memory_check_every: 2
checkpoint:
  every: 1
  keep_best: 3
faults:
  server-5: "partial:share=0.5,step=7"
  worker-2: "partial:share=0.5,step=7"
simulation:
  delay_ms: {from: 0.1, to: 1.0}
  mbit_per_s: null
  gradient_ms: 600000.0
  slow_ms: {server-0: 100.0}
  worker_gradient_ms: {worker-2: 748496.04, worker-4: 674998.0}
  full_disks_ms: {server-0: 579500.0, server-1: 9822307.0, server-2: 8494218.0, server-3: 8904645.0, server-4: 8777376.0, server-5: 3684790.0}
