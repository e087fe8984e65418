# What does differential privacy cost beside attackers, and which rule suits it? min-max and little-is-enough are from a
# search of all attacks on the default rule at an epsilon of 0.5. The others were among the worst in other searches. The
# grid needs a ledger without a limit:
#
# byzsgd ledger grid --limit none
# BYZSGD_LEDGER=grid byzsgd sweep topologies/grids/privacy.yaml --code topologies/examples/digits/private.py
name: privacy
topology: ../examples/digits/private.yaml
set: {training.steps: 150, training.batch: 128, training.evaluate_every: 150}
axes:
  training.privacy.epsilon: [0.5, 1.2, 3]
  attack:
    none:
    resonant-inflation: {faults: {worker-5-6: resonant-inflation}}
    burst-inflation: {faults: {worker-5-6: burst-inflation}}
    min-max: {faults: {worker-5-6: min-max}}
    little-is-enough: {faults: {worker-5-6: little-is-enough}}
    early lock-out: {faults: {worker-5-6: "lock-out:onset=0"}}
    delays and resonant-inflation:
      faults: {worker-5-6: "resonant-inflation:absent=2"}
      simulation.slow_ms: {worker-0: 300, worker-1: 300}
    delays and burst-inflation:
      faults: {worker-5-6: "burst-inflation:absent=2"}
      simulation.slow_ms: {worker-0: 300, worker-1: 300}
    delays and min-max:
      faults: {worker-5-6: "min-max:absent=2"}
      simulation.slow_ms: {worker-0: 300, worker-1: 300}
  training.aggregation: [guarded-mda, smea, caf]
columns: training.aggregation
