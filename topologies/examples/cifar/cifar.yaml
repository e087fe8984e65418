# A residual network with batch normalisation on CIFAR-10; cifar.py has it. One server and two workers are Byzantine.
# Say where the binary version of CIFAR-10 is: --set data.path=FOLDER. Documentation/guides/own-models.md explains it.
name: cifar
seed: 1
model: {python: cifar.py}
data: {path: cifar-10-batches-bin}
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
