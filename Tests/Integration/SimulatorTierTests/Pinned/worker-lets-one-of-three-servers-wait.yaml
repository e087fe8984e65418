# A Byzantine worker let one of three servers wait until it was far behind. Then another one crashed.
name: worker-lets-one-of-three-servers-wait
seed: 3
model: {analytic: quadratic, dimension: 2, noise: 1.0}
training: {steps: 30, batch: 1, gather_every: 20, evaluate_every: 30, aggregation: median}
protocol: synchronous
servers: {count: 3, byzantine: 1}
workers: {count: 3, byzantine: 1}
quorum: {delta_ms: 100, grace_ms: 100, start_grace_ms: 100, retry_ms: 20, linger_ms: 10000000}
faults:
  server-0: "crash:step=10"
  worker-2: "partial:share=0.7,step=2"
simulation:
  delay_ms: {from: 0.1, to: 1.0}
