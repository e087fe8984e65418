# One Byzantine server of five against workers that pull one model a step, and against the median of all models.
name: synchronous-servers
topology: ../mnist.yaml
set: {training.aggregation: mda, faults: {}, training.evaluate_every: 500}
axes:
  faults.server-4:
    - none
    - reversed
    - sign-flip
    - random
    - "drift:share=0.9"
    - "drift:share=0.1"
    - "drift:share=0.01"
    - before-gather
    - unfair
    - equivocation
    - "crash:step=100"
    - silent
    - dawdle
  protocol: [paper, synchronous]
columns: protocol
