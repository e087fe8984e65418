# Honest servers stop at different steps, and server-5 returns late. Meanwhile the attackers give each of the others
# signed models of another late step, and then fall silent. Too few servers could still propose the common step 10.
# Few seeds show that: they decide which of the crashed servers save their last steps.
seed: 1016
model: {analytic: quadratic, dimension: 2, noise: 1}
training: {steps: 25, learning_rate: 0.1, gather_every: 10}
checkpoint: {every: 10}
protocol: agreed
servers: {count: 8, byzantine: 2}
workers: {count: 4, byzantine: 1}
quorum: {retry_ms: 20, grace_ms: 10, start_grace_ms: 20, delta_ms: 2, grace_share: 0.25, memory_check_every: 100}
faults: {server-6: divide, server-7: divide}
simulation:
  gradient_ms: 48
  restarts:
    - {node: server-0, at_ms: 720, after_ms: 300, disk: true}
    - {node: server-1, at_ms: 720, after_ms: 300, disk: true}
    - {node: server-2, at_ms: 1000, after_ms: 20, disk: true}
    - {node: server-3, at_ms: 1000, after_ms: 20, disk: true}
    - {node: server-4, at_ms: 1000, after_ms: 20, disk: true}
    - {node: worker-0, at_ms: 1000, after_ms: 20, disk: true}
    - {node: worker-1, at_ms: 1000, after_ms: 20, disk: true}
    - {node: worker-2, at_ms: 1000, after_ms: 20, disk: true}
    - {node: worker-3, at_ms: 1000, after_ms: 20, disk: true}
    - {node: server-5, at_ms: 1000, after_ms: 1420, disk: true}
