# No bug: Documentation/protocol.md#the-known-stall. It must still happen, and must not with signed vectors.
name: known-stall
seed: 157
model: {analytic: quadratic, dimension: 2, noise: 1.0}
training:
  steps: 11
  batch: 1
  learning_rate: {initial: 0.2, decay_steps: null}
  momentum: {at: none}
  gradient_clip: null
  weight_decay: 0.0
  gather_every: 2
  aggregation: mda
  evaluate_every: 11
protocol: paper
servers: {count: 8, byzantine: 2}
workers: {count: 2, byzantine: 0}
quorum:
  servers: 6
  workers: 2
  grace_ms: 0
  start_grace_ms: 0
  retry_ms: 20
  linger_ms: 10000000
  retained_steps: 3
faults:
  server-2: "arbitrary:share=0.5"
  server-3: "arbitrary:share=1"
simulation:
  delay_ms: {from: 0.1, to: 8.0}
  gradient_ms: 5.0
  cuts:
    - {nodes: [server-1], from_ms: 606.0, to_ms: 1436.0, direction: incoming, lossy: false}
    - {nodes: [server-6], from_ms: 330.0, to_ms: 1083.0, direction: both, lossy: false}
    - {nodes: [server-0, server-2], from_ms: 101.0, to_ms: 527.0, direction: incoming, lossy: true}
  adversary: {delays: behind, hold_ms: 50.0, silent_at_gap: 6}
