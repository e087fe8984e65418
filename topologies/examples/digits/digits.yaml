# Your own model: a convolutional network on MNIST, which digits.py has in PyTorch. One server and two workers are
# Byzantine. Documentation/your-model.md explains such programs.
name: digits
seed: 1
model: {python: digits.py}
data: {path: ../../../Datasets/mnist}
training:
  steps: 500
  batch: 32
  learning_rate: {initial: 0.5, decay_steps: 300}
  momentum: {coefficient: 0.9, form: dampened, at: worker}
  gradient_clip: 2
  weight_decay: 1.0e-4
  aggregation: guarded-mda
  evaluate_every: 50
servers: {count: 5, byzantine: 1}
workers: {count: 7, byzantine: 2}
faults:
  server-4: reversed
  worker-5: reversed
  worker-6: little-is-enough
