# A step needs 3 of 7 workers, and two have left. Servers complained about a generation only once n - f = 6 workers were
# in it, so the second outage never healed.
model: {analytic: quadratic, dimension: 2, noise: 1}
training: {steps: 60, learning_rate: 0.1}
checkpoint: {every: 20}
protocol: paper
servers: {count: 5, byzantine: 1}
workers: {count: 7, byzantine: 1}
quorum: {workers: 3, retry_ms: 20, grace_ms: 10, start_grace_ms: 20, linger_ms: 100}
simulation:
  gradient_ms: 50
  leaves: {worker-0: 3, worker-1: 3}
  restarts:
    - {node: server-0, at_ms: 1500, after_ms: 20, disk: true}
    - {node: server-1, at_ms: 1500, after_ms: 20, disk: true}
    - {node: server-2, at_ms: 1500, after_ms: 20, disk: true}
    - {node: server-0, at_ms: 3200, after_ms: 20, disk: true}
    - {node: server-1, at_ms: 3200, after_ms: 20, disk: true}
    - {node: server-2, at_ms: 3200, after_ms: 20, disk: true}
