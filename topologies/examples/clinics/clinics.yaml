# Eight sites whose steps take 100 ms. With SLOWDOWN=10 in the environment, the last one is ten times as slow.
# Documentation/slow-sites.md explains it.
name: clinics
model: {python: clinics.py}
data: {path: ../../../Datasets/mnist}
training: {steps: 200, batch: 32, learning_rate: 0.3}
servers: {count: 5, byzantine: 1}
workers: {count: 8, byzantine: 2}
simulation: {gradient_ms: 100}
