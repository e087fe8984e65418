# Only server-3 keeps running. It claimed none of the checkpoints that it had saved since its start, so the vote needed
# the Byzantine server, which chose the oldest step.
model: {analytic: quadratic, dimension: 2, noise: 1}
training: {steps: 60, learning_rate: 0.1}
checkpoint: {every: 10}
protocol: paper
servers: {count: 5, byzantine: 1}
workers: {count: 4, byzantine: 1}
quorum: {retry_ms: 20, start_grace_ms: 20}
faults: {server-4: rollback}
simulation:
  gradient_ms: 50
  restarts:
    - {node: server-0, at_ms: 2800, after_ms: 20, disk: true}
    - {node: server-1, at_ms: 2800, after_ms: 20, disk: true}
    - {node: server-2, at_ms: 2800, after_ms: 20, disk: true}
    - {node: server-4, at_ms: 2800, after_ms: 20, disk: true}
    - {node: worker-0, at_ms: 2800, after_ms: 20, disk: true}
    - {node: worker-1, at_ms: 2800, after_ms: 20, disk: true}
    - {node: worker-2, at_ms: 2800, after_ms: 20, disk: true}
    - {node: worker-3, at_ms: 2800, after_ms: 20, disk: true}
