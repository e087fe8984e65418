# Two honest servers are cut off. The two Byzantine ones take their place for some steps, and then fall silent. The four
# that are ahead are too few for a median, so the others need signed models that other nodes forward.
model: {analytic: quadratic, dimension: 1, noise: 1}
training: {steps: 15}
protocol: agreed
servers: {count: 8, byzantine: 2}
workers: {count: 1}
quorum: {retry_ms: 20, grace_ms: 2, start_grace_ms: 20, delta_ms: 2}
faults: {server-6-7: "crash:step=7"}
simulation:
  cuts: [{nodes: [server-0, server-1], from_ms: 10, to_ms: 300, lossy: true}]
