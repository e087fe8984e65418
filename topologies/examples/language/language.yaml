# Adapters for a pretrained language model; language.py has them. One server and two workers are Byzantine.
# Documentation/slow-sites.md#train-adapters explains it.
name: language
seed: 1
model: {python: language.py}
data: {path: ../../../Datasets/text}
training:
  steps: 10
  local_steps: 5                  # of the program's own optimizer, before a worker sends how far it came
  batch: 4
  aggregation: guarded-mda
  evaluate_every: 10
servers: {count: 5, byzantine: 1}
workers: {count: 7, byzantine: 2}
faults:
  server-4: reversed
  worker-5: reversed
  worker-6: little-is-enough
