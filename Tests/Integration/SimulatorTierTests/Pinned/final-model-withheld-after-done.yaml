# A Byzantine server says that it is done, but withholds its final model, while an honest server is cut off. The other
# servers counted that as a quorum, and ended before any worker had the final model.
model: {analytic: quadratic, dimension: 10, noise: 1}
training: {steps: 100, learning_rate: 0.1}
protocol: paper
servers: {count: 5, byzantine: 1}
workers: {count: 4, byzantine: 1}
faults: {server-4: "silent:from=100"}
simulation:
  gradient_ms: 100
  cuts: [{nodes: [server-3], from_ms: 9000, to_ms: 17000, lossy: true}]
