# Your own model in Swift. One server and one worker are Byzantine. Documentation/your-model.md explains it.
# The data are synthetic: price = 3 + 0.8 area - 0.3 age - 0.5 distance, plus noise with a variance of 0.01.
model: {swift: houses}
data: {path: data}
training: {steps: 200, batch: 16, learning_rate: 0.05}
servers: {count: 4, byzantine: 1}
workers: {count: 4, byzantine: 1}
faults: {server-3: reversed, worker-3: reversed}
