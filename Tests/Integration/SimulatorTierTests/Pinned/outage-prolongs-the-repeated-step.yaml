# The repeated last step waits four minutes for site 2, and the silent worker then uses up a grace period of four times
# that. Nodes gave up on the certificate meanwhile.
seed: 642
model: {analytic: quadratic, dimension: 3}
training: {steps: 2}
quorum: {start_grace_ms: 600000}
servers: {count: 4, byzantine: 1}
workers: {count: 4, byzantine: 1}
faults: {server-1: "false-votes + withheld-models:share=1,shows=3", worker-1: "silent:from=1"}
simulation:
  delay_ms: {from: 5, to: 20}
  gradient_ms: 200
  restarts:
    - {node: server-2, at_ms: 4494.964, after_ms: 276071, disk: true}
    - {node: worker-2, at_ms: 4494.964, after_ms: 276071, disk: true}
