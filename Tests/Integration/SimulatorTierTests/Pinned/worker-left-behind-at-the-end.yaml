# A worker that lacked one model did not ask the servers whose models it held. They had finished, and sent nothing more.
name: worker-left-behind-at-the-end
seed: 1169
model: {analytic: quadratic, dimension: 3, noise: 1.0}
training:
  steps: 47
  batch: 1
  learning_rate: {initial: 0.2, decay_steps: null}
  momentum: {coefficient: 0.9, form: dampened, at: worker}
  gradient_clip: null
  weight_decay: 0.0
  gather_every: 44
  aggregation: mda
  evaluate_every: 47
protocol: paper
servers: {count: 6, byzantine: 0}
workers: {count: 3, byzantine: 0}
quorum:
  servers: 5
  workers: 1
  grace_ms: 0
  start_grace_ms: 0
  retry_ms: 20
  linger_ms: 10000000
  retained_steps: 2
faults: {}
simulation:
  delay_ms: {from: 0.1, to: 4.0}
  gradient_ms: 1.0
  cuts:
    - {nodes: [server-5], from_ms: 260.0, to_ms: 608.0, direction: outgoing, lossy: false}
