# A classifier in Swift, at four plants whose pumps mostly have different conditions. One server and one worker are
# Byzantine. Documentation/your-model.md#a-model-in-swift explains it. The program generates its data.
model: {swift: pumps}
training: {steps: 300, batch: 32, learning_rate: 0.2}
servers: {count: 4, byzantine: 1}
workers: {count: 4, byzantine: 1}
faults: {server-3: reversed, worker-3: little-is-enough}
