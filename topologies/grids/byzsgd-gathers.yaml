# An experiment of "Genuinely Distributed Byzantine Machine Learning" (ByzSGD, PODC 2020): how far do honest servers
# drift apart in T steps, and how far does a gather pull them back together? Nobody waits for more than a quorum, so
# that servers use different momentums. As in the paper, they do not agree.
name: byzsgd-gathers
topology: ../mnist.yaml
metric: model_spread
set:
  training.aggregation: mda
  training.cooldown_steps: 0
  quorum.grace_ms: 0
  quorum.start_grace_ms: 0
  protocol: paper
axes:
  training.gather_every: [1, 10, 50, 200]
  training.steps: [10, 50, 100, 199, 200, 201]
  seed: [1, 2, 3]
