# In a queue, the oldest model of a history replaced the newest.
name: history-overtaken-on-a-slow-link
seed: 2315
model: {analytic: quadratic, dimension: 2, noise: 1.0}
training:
  steps: 45
  batch: 1
  learning_rate: {initial: 0.2, decay_steps: null}
  momentum: {coefficient: 0.9, form: dampened, at: worker}
  gradient_clip: null
  weight_decay: 0.0
  gather_every: 1
  aggregation: mda
  evaluate_every: 45
protocol: paper
servers: {count: 9, byzantine: 2}
workers: {count: 1, byzantine: 0}
quorum:
  servers: 7
  workers: 1
  grace_ms: 0
  start_grace_ms: 20
  retry_ms: 20
  linger_ms: 10000000
  retained_steps: 2
faults:
  server-3: "partial:share=0.5,step=43"
  server-7: "partial:share=0.5,step=43"
simulation:
  delay_ms: {from: 0.1, to: 2.0}
  gradient_ms: 5.0
  slow_ms: {server-5: 30.0}
  cuts:
    - {nodes: [server-1], from_ms: 374.0, to_ms: 627.0, direction: both, lossy: true}
