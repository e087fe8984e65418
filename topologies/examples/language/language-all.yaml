# All 82 million parameters of a pretrained language model. One server and two workers are Byzantine.
# Documentation/slow-sites.md#train-adapters explains it.
name: language-all
seed: 1
model: {python: language.py, arguments: [--all]}
data: {path: ../../../Datasets/text}
training:
  steps: 6
  local_steps: 3                  # of the program's own optimizer, before a worker sends how far it came
  batch: 4
  precision: int8                 # of what travels; servers keep the model in float32
  gather_every: 2
  evaluate_every: 3
servers: {count: 5, byzantine: 1}
workers: {count: 7, byzantine: 2}
quorum:
  retained_steps: 2               # one vector less in every node
  start_grace_ms: 300000          # twelve programs load the model at once
checkpoint: {keep_best: 0}
faults:
  server-4: reversed
  worker-5: reversed
  worker-6: little-is-enough
