# Each of seven sites protects its 8,571 images of MNIST with differential privacy. It needs `pip install opacus`.
# Documentation/privacy.md explains such runs.
name: private
seed: 1
model: {python: private.py}
data: {path: ../../../Datasets/mnist}
training:
  steps: 300
  batch: 256
  learning_rate: {initial: 2, decay_steps: 300}
  privacy: {clip: 1, epsilon: 1.2, delta: 1.0e-5}
servers: {count: 5, byzantine: 1}
workers: {count: 7, byzantine: 2}
