# A small transformer that learns to write, letter by letter; text.py has it. One server and two workers are Byzantine.
# Documentation/your-model.md explains such programs.
name: text
seed: 1
model: {python: text.py}
data: {path: ../../../Datasets/text}
training:
  steps: 50
  local_steps: 20                 # of the program's own optimizer, before a worker sends how far it came
  batch: 32
  aggregation: guarded-mda
  evaluate_every: 5
servers: {count: 5, byzantine: 1}
workers: {count: 7, byzantine: 2}
faults:
  server-4: reversed
  worker-5: reversed
  worker-6: little-is-enough
