# A server skipped a gather, and could not serve it to those that waited in it.
name: gather-jumped-over
seed: 5769
model: {analytic: quadratic, dimension: 3, noise: 1.0}
training:
  steps: 25
  batch: 1
  learning_rate: {initial: 0.2, decay_steps: null}
  momentum: {coefficient: 0.9, form: dampened, at: worker}
  gradient_clip: null
  weight_decay: 0.0
  gather_every: 1
  aggregation: median
  evaluate_every: 25
protocol: paper
servers: {count: 9, byzantine: 2}
workers: {count: 1, byzantine: 0}
quorum:
  servers: 7
  workers: 1
  grace_ms: 2
  start_grace_ms: 20
  retry_ms: 20
  linger_ms: 10000000
  retained_steps: 2
faults:
  server-5: "partial:share=0.5,step=23"
  server-6: "partial:share=0.5,step=23"
simulation:
  delay_ms: {from: 0.1, to: 2.0}
  gradient_ms: 5.0
  cuts:
    - {nodes: [server-7], from_ms: 565.0, to_ms: 718.0, direction: outgoing, lossy: false}
    - {nodes: [worker-0], from_ms: 734.0, to_ms: 1061.0, direction: incoming, lossy: false}
    - {nodes: [server-3], from_ms: 700.0, to_ms: 741.0, direction: incoming, lossy: true}
    - {nodes: [server-2, server-6], from_ms: 158.0, to_ms: 372.0, direction: outgoing, lossy: false}
    - {nodes: [server-8], from_ms: 162.0, to_ms: 355.0, direction: both, lossy: true}
    - {nodes: [worker-0], from_ms: 305.0, to_ms: 555.0, direction: both, lossy: false}
