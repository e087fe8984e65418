# Two honest servers sign, and the attacker withholds its signature while the third is down. The repeated step gives
# another model. It also waits for start_grace_ms again, and nodes gave up on the certificate meanwhile.
seed: 424
model: {analytic: quadratic, dimension: 3}
training: {steps: 1}
quorum: {start_grace_ms: 600000}
servers: {count: 4, byzantine: 1}
workers: {count: 4, byzantine: 1}
faults: {server-2: "complain + withheld-models:share=1", worker-2: little-is-enough}
simulation:
  delay_ms: {from: 25, to: 100}
  gradient_ms: 200
  restarts:
    - {node: server-3, at_ms: 998.228, after_ms: 39972, disk: true}
    - {node: worker-3, at_ms: 998.228, after_ms: 39972, disk: true}
