# Two Byzantine workers of seven against workers that pull one model a step: equivocation keeps honest servers from
# agreeing.
name: synchronous-workers
topology: ../mnist.yaml
set: {training.aggregation: mda, faults: {}, training.evaluate_every: 500}
axes:
  "faults.worker-5, faults.worker-6":
    - reversed
    - little-is-enough
    - equivocation
    - "equivocation:scale=0.01"
    - split
    - arbitrary
    - partial
    - "crash:step=100"
    - dawdle
  protocol: [paper, synchronous]
columns: protocol
