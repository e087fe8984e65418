# A worker requested a step that a server two steps further no longer kept.
name: worker-wants-a-forgotten-step
seed: 101457
model: {analytic: quadratic, dimension: 3, noise: 1.0}
training:
  steps: 85
  batch: 1
  learning_rate: {initial: 0.2, decay_steps: null}
  momentum: {at: none}
  gradient_clip: null
  weight_decay: 0.0
  gather_every: 46
  aggregation: mda
  evaluate_every: 85
protocol: paper
servers: {count: 9, byzantine: 2}
workers: {count: 4, byzantine: 1}
quorum:
  servers: 7
  workers: 3
  grace_ms: 0
  start_grace_ms: 20
  retry_ms: 20
  linger_ms: 10000000
  retained_steps: 2
faults:
  server-2: "partial:share=0.5"
  server-7: "partial:share=0.5"
  worker-2: "partial:share=1"
simulation:
  delay_ms: {from: 0.1, to: 8.0}
  gradient_ms: 5.0
  slow_ms: {server-0: 15.0, server-6: 30.0}
  cuts:
    - {nodes: [server-1, server-6], from_ms: 1804.0, to_ms: 2362.0, direction: both, lossy: false}
    - {nodes: [server-0, server-5], from_ms: 1109.0, to_ms: 1149.0, direction: outgoing, lossy: false}
    - {nodes: [server-3, server-8], from_ms: 1961.0, to_ms: 2037.0, direction: both, lossy: false}
    - {nodes: [server-2, server-3], from_ms: 1432.0, to_ms: 1466.0, direction: incoming, lossy: false}
    - {nodes: [server-1, server-7], from_ms: 1256.0, to_ms: 1476.0, direction: incoming, lossy: true}
  adversary: {delays: ahead, hold_ms: 1.0, silent_after_catch_ups: 3}
