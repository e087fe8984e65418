# The main job's nodes and faults on a problem that needs no data: every worker knows its gradient, and adds noise to
# it. Every field is explained in Documentation/reference/topology.md.
name: quadratic
seed: 1
model: {analytic: quadratic, dimension: 10, noise: 1}
training:
  steps: 200
  batch: 32
  learning_rate: {initial: 0.5, decay_steps: 50}
  evaluate_every: 20
servers: {count: 5, byzantine: 1}
workers: {count: 7, byzantine: 2}
faults:
  server-4: reversed
  worker-5: reversed
  worker-6: little-is-enough
