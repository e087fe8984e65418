# What do attackers gain by delaying two honest workers, if servers continue without these, and if they wait for all?
# Documentation/measurements.md has the table.
name: awaiting-all
topology: ../mnist.yaml
set:
  faults: {}
  training.evaluate_every: 500
axes:
  quorum.workers: [5, all]
  delayed:
    none: {simulation.slow_ms: {}}
    two: {simulation.slow_ms: {worker-0: 300, worker-1: 300}}
  # With absent=2, the attackers expect that two honest momentums are missing.
  "faults.worker-5-6":
    - lock-out
    - resonant-inflation
    - burst-inflation
    - "lock-out:absent=2"
    - "resonant-inflation:absent=2"
    - "burst-inflation:absent=2"
columns: "faults.worker-5-6"
