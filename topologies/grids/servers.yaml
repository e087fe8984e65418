# Attacks of the Byzantine server, both Byzantine workers playing "a little is enough". Simulated.
name: servers
topology: ../mnist.yaml
set: {training.aggregation: mda, faults.worker-5: little-is-enough, faults.worker-6: little-is-enough}
axes:
  faults.server-4:
    - none
    - reversed
    - sign-flip
    - random
    - zero
    - huge-norm
    - bias
    - partial-drop
    - stale
    - frozen
    - late-gather
    - equivocation
    - split
    - two-faced
    - two-faced:gather=0
    - little-is-enough
    - little-is-enough:z=10
    - silent
  protocol: [agreed, paper]
columns: protocol
