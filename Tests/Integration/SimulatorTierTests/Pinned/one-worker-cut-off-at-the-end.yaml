# One worker is cut off for 10 s, from just before the last step. Servers cannot tell that from a crash.
model: {analytic: quadratic, dimension: 10, noise: 1}
training: {steps: 100, learning_rate: 0.1}
protocol: paper
servers: {count: 5, byzantine: 1}
workers: {count: 4, byzantine: 1}
simulation:
  gradient_ms: 100
  delay_ms: {from: 1, to: 1}
  cuts: [{nodes: [worker-0], from_ms: 9000, to_ms: 19000, lossy: true}]
