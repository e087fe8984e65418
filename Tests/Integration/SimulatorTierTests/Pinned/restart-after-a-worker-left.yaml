# The only server waits for all workers that have not left. The script of worker-0 ends. Later another worker and the
# server restart. The new generation had forgotten worker-0's departure, and waited for it for good.
model: {analytic: quadratic, dimension: 2, noise: 1}
training: {steps: 60, learning_rate: 0.1}
checkpoint: {every: 10}
protocol: paper
servers: {count: 1, byzantine: 0}
workers: {count: 4, byzantine: 1}
quorum: {retry_ms: 20, grace_ms: 10, start_grace_ms: 20, linger_ms: 100}
simulation:
  gradient_ms: 50
  leaves: {worker-0: 5}
  restarts:
    - {node: worker-1, at_ms: 1000, after_ms: 900, disk: true}
    - {node: server-0, at_ms: 3000, after_ms: 20, disk: true}
