# The job of mnist.yaml without attackers, for Documentation/first-lesson.md.
model: {architecture: mlp}
data: {dataset: mnist, path: ../Datasets/mnist}
training: {steps: 500, gradient_clip: 2, weight_decay: 1.0e-4, evaluate_every: 20}
servers: {count: 5, byzantine: 1}
workers: {count: 7, byzantine: 2}
