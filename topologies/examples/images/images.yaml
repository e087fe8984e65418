# Image classification with images.py, whose arguments choose the data set and the network. This file trains on MNIST.
# One server and two workers are Byzantine. images.py has the other choices.
name: images
seed: 1
model: {python: images.py}
data: {path: ../../../Datasets/mnist}
training:
  steps: 500
  batch: 32
  learning_rate: {initial: 0.5, decay_steps: 60}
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
