# The link of the only server is down for 5 s, from the last step on. The server ended meanwhile.
model: {analytic: quadratic, dimension: 10, noise: 1}
training: {steps: 100, learning_rate: 0.1}
protocol: paper
servers: {count: 1, byzantine: 0}
workers: {count: 4, byzantine: 1}
simulation:
  gradient_ms: 100
  delay_ms: {from: 1, to: 1}
  cuts: [{nodes: [server-0], from_ms: 10150, to_ms: 15150, direction: outgoing, lossy: true}]
