# A server requested models of a gather that no other server kept, and no newer ones.
name: server-left-behind-in-a-gather
seed: 1555
model: {analytic: quadratic, dimension: 1, noise: 1.0}
training:
  steps: 15
  batch: 1
  learning_rate: {initial: 0.2, decay_steps: null}
  momentum: {coefficient: 0.9, form: dampened, at: worker}
  gradient_clip: null
  weight_decay: 0.0
  gather_every: 1
  aggregation: mda
  evaluate_every: 15
protocol: paper
servers: {count: 7, byzantine: 0}
workers: {count: 17, byzantine: 3}
quorum:
  servers: 5
  workers: 12
  grace_ms: 0
  start_grace_ms: 20
  retry_ms: 5
  linger_ms: 10000000
  retained_steps: 2
faults:
  worker-16: "arbitrary:share=0.5"
simulation:
  delay_ms: {from: 0.1, to: 1.0}
  gradient_ms: 0.1
  cuts:
    - {nodes: [server-6], from_ms: 134.0, to_ms: 343.0, direction: incoming, lossy: true}
    - {nodes: [worker-0, worker-1, worker-4, worker-8, worker-10, worker-13], from_ms: 24.0, to_ms: 118.0, direction: incoming, lossy: false}
