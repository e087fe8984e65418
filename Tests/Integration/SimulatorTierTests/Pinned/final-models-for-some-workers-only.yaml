# Two honest servers miss the last step, and the attackers give their final models to some workers only. These exited
# with the only quorums of models, and all other nodes waited for ever.
seed: 2
model: {analytic: quadratic}
training: {steps: 5}
servers: {count: 8, byzantine: 2}
workers: {count: 7, byzantine: 2}
quorum: {linger_ms: 200, retry_ms: 20, delta_ms: 50, start_grace_ms: 20}
faults: {server-6-7: "partial:share=0.5,step=5"}
simulation:
  delay_ms: {from: 0.1, to: 0.1}
  gradient_ms: 50
  cuts: [{nodes: [server-2, server-3], from_ms: 238, to_ms: 1100, direction: incoming, lossy: true}]
