# A server that held most momentums of its step saw too few workers ahead to notice that it was behind.
name: server-cannot-see-that-it-is-behind
seed: 101499
model: {analytic: quadratic, dimension: 1, noise: 1.0}
training:
  steps: 22
  batch: 1
  learning_rate: {initial: 0.2, decay_steps: null}
  momentum: {at: none}
  gradient_clip: null
  weight_decay: 0.0
  gather_every: 6
  aggregation: mda
  evaluate_every: 22
protocol: paper
servers: {count: 8, byzantine: 2}
workers: {count: 19, byzantine: 6}
quorum:
  servers: 6
  workers: 13
  grace_ms: 0
  start_grace_ms: 20
  retry_ms: 60
  linger_ms: 10000000
  retained_steps: 2
faults:
  worker-13: "random:scale=0.01"
  worker-18: "arbitrary:share=0"
simulation:
  delay_ms: {from: 0.1, to: 4.0}
  gradient_ms: 5.0
  cuts:
    - {nodes: [server-7], from_ms: 238.0, to_ms: 1099.0, direction: incoming, lossy: true}
    - {nodes: [worker-0, worker-1, worker-2, worker-15, worker-16, worker-18], from_ms: 5.0, to_ms: 1264.0, direction: both, lossy: false}
  adversary: {delays: none, hold_ms: 200.0, silent_at_gap: 5}
