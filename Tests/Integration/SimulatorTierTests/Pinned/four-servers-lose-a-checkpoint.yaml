# All honest nodes restart, and one of four servers is Byzantine. A server asked for the checkpoints of three others,
# which only the attacker could complete. Its own has to count, also if it has lost it and gets it back.
seed: 20026
model: {analytic: quadratic, dimension: 3, noise: 1}
training: {steps: 23, batch: 1, learning_rate: 0.2, momentum: {at: none}, gather_every: 1, aggregation: mda}
servers: {count: 4, byzantine: 1}
workers: {count: 4, byzantine: 1}
quorum: {grace_ms: 0, start_grace_ms: 20, delta_ms: 2, retry_ms: 10, linger_ms: 10000000, retained_steps: 5}
checkpoint: {every: 2}
faults: {server-1: divide}
simulation:
  delay_ms: {from: 0.1, to: 2}
  gradient_ms: 20
  restarts:
    - {node: server-2, at_ms: 119, after_ms: 232, disk: true}
    - {node: server-0, at_ms: 151, after_ms: 200, disk: true}
    - {node: server-3, at_ms: 151, after_ms: 900, disk: true}
    - {node: worker-0, at_ms: 151, after_ms: 200, disk: true}
    - {node: worker-1, at_ms: 151, after_ms: 200, disk: true}
    - {node: worker-2, at_ms: 151, after_ms: 200, disk: true}
    - {node: worker-3, at_ms: 151, after_ms: 200, disk: true}
