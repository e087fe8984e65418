# No bug: server-0 returns after twelve minutes, when the other servers have exited. worker-1 has returned before that,
# and still serves the result.
model: {analytic: quadratic}
training: {steps: 5}
servers: {count: 5, byzantine: 1}
workers: {count: 4, byzantine: 1}
quorum: {start_grace_ms: 0, retry_ms: 1000}
simulation:
  gradient_ms: 100
  restarts:
    - {node: server-0, at_ms: 350, after_ms: 720000, disk: true}
    - {node: worker-1, at_ms: 350, after_ms: 540000, disk: true}
