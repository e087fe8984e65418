# server-1 returns after two servers have signed, and server-3 withholds its signature. It must fetch their model, and sign it.
model: {analytic: quadratic}
training: {steps: 10}
servers: {count: 4, byzantine: 1}
workers: {count: 4, byzantine: 1}
quorum: {start_grace_ms: 0}
faults: {server-3: "withheld-models:from=10"}
simulation:
  gradient_ms: 100
  delay_ms: {from: 5, to: 20}
  restarts:
    - {node: server-1, at_ms: 1000, after_ms: 20000, disk: true}
    - {node: worker-1, at_ms: 1000, after_ms: 20000, disk: true}
