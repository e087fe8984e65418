# Two of eight servers had only old checkpoints, and two others had crashed.
name: servers-without-a-common-checkpoint
seed: 1
model: {analytic: quadratic, dimension: 2, noise: 1.0}
training: {steps: 50, batch: 1, gather_every: 5, evaluate_every: 50}
protocol: agreed
servers: {count: 8, byzantine: 2}
workers: {count: 4, byzantine: 1}
quorum: {start_grace_ms: 20, retry_ms: 20, linger_ms: 10000000}
checkpoint: {every: 5}
faults:
  server-6: "crash:step=42"
  server-7: "crash:step=42"
simulation:
  delay_ms: {from: 1.0, to: 1.0}
  cuts:
    - {nodes: [server-0, server-1], from_ms: 25.0, to_ms: 1000.0, direction: both, lossy: true}
  outages:
    - {at_ms: 999.0, after_ms: 10.0}
