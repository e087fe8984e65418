# A worker that had left waited for a certificate before it ended, and ignored a reconnection meanwhile. The servers
# took that for its return, and never learned again that it had left.
seed: 4001175
model: {analytic: quadratic, dimension: 1, noise: 1}
training: {steps: 2, gather_every: 3}
servers: {count: 4, byzantine: 1}
workers: {count: 5, byzantine: 0}
quorum: {workers: 4, grace_ms: 2, start_grace_ms: 0, delta_ms: 50, retry_ms: 60, linger_ms: 10000000, retained_steps: 2}
simulation:
  delay_ms: {from: 0.1, to: 8}
  gradient_ms: 0.1
  cuts: [{nodes: [worker-4], from_ms: 25, to_ms: 32, direction: outgoing, lossy: true}]
  leaves: {worker-0: 5, worker-1: 2, worker-2: 1, worker-3: 5, worker-4: 0}
