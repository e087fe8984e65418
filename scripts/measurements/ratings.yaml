# The job of the table rare-rows in Documentation/measurements.md.
# It is not in `models`, since a sweep copies the programs beside a topology without the modules that they import.
model: {python: models/ratings.py}
training: {steps: 150, batch: 64, evaluate_every: 150}
servers: {count: 1}
workers: {count: 7, byzantine: 2}
