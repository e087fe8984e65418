# Attackers use up both waits for the start, and the restarted servers cannot complete the gather that follows. The new
# generation comes after 46 s, and the simulator once took that for a stall.
seed: 4500842
model: {analytic: quadratic, dimension: 3, noise: 1.0}
training:
  steps: 2
  batch: 1
  balance: none
  local_steps: 1
  local_learning_rate: null
  precision: int8
  learning_rate: {initial: 0.2, decay_steps: null}
  warmup_steps: 0
  cooldown_steps: 0
  momentum: {at: none}
  gradient_clip: null
  weight_decay: 0.0
  gather_every: 1
  evaluate_every: 2
  best_by: loss
  aggregation: guarded-mda
protocol: agreed
security: none
servers:
  byzantine: 2
  nodes:
    - {id: server-0, address: "ipc:///tmp/server-0", site: site-0}
    - {id: server-1, address: "ipc:///tmp/server-1", site: site-1}
    - {id: server-2, address: "ipc:///tmp/server-2", site: site-2}
    - {id: server-3, address: "ipc:///tmp/server-3", site: site-3}
    - {id: server-4, address: "ipc:///tmp/server-4", site: site-4}
    - {id: server-5, address: "ipc:///tmp/server-5", site: site-5}
    - {id: server-6, address: "ipc:///tmp/server-6", site: site-6}
    - {id: server-7, address: "ipc:///tmp/server-7", site: site-7}
workers:
  byzantine: 1
  nodes:
    - {id: worker-0, site: site-3}
    - {id: worker-1, site: site-0}
    - {id: worker-2, site: site-0}
    - {id: worker-3, site: site-6}
quorum:
  grace_ms: 2592000000
  grace_share: 0.25
  start_grace_ms: 10000
  delta_ms: 25
  retry_ms: 5
  linger_ms: 600000
  retained_steps: 9
  memory_check_every: 2
checkpoint:
  every: 1
  keep_best: 3
faults:
  server-3: "complain + shut-out + early-votes"
  server-6: "complain + shut-out + withheld-models:share=0.5,shows=3"
  worker-1: shut-out
simulation:
  delay_ms: {from: 0.003125, to: 0.03125}
  mbit_per_s: null
  gradient_ms: 1.0
  slow_ms: {server-0: 1.0, server-1: 2.0, server-2: 2.0, server-3: 0.5, server-4: 2.0, server-5: 0.5, server-6: 1.0, server-7: 0.5}
  worker_gradient_ms: {worker-2: 1.12375, worker-3: 1.12375}
  cuts:
    - {nodes: [server-4], from_ms: 3.0, to_ms: 9.0, direction: both, lossy: true}
  restarts:
    - {node: server-7, at_ms: 3.0, after_ms: 25.0, disk: true}
    - {node: server-1, at_ms: 4.0, after_ms: 200.0, disk: true}
    - {node: server-2, at_ms: 6.0, after_ms: 50.0, disk: true}
    - {node: server-5, at_ms: 6.0, after_ms: 12.0, disk: true}
    - {node: server-0, at_ms: 7.0, after_ms: 200.0, disk: true}
    - {node: server-4, at_ms: 8.0, after_ms: 25.0, disk: true}
