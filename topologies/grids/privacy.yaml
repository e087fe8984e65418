# What does differential privacy cost beside attackers, and which rule suits it? The first two attacks were the worst
# in an earlier search at epsilon 3, and the others are among the worst without privacy.
# Documentation/measurements/privacy.md says how to give the grid a ledger.
name: privacy
topology: ../examples/digits/private.yaml
set: {training.steps: 150, training.batch: 128, training.evaluate_every: 150}
axes:
  training.privacy.epsilon: [0.5, 1.2, 3]
  attack:
    none:
    resonant-inflation: {faults: {worker-5-6: resonant-inflation}}
    burst-inflation: {faults: {worker-5-6: burst-inflation}}
    lock-out: {faults: {worker-5-6: lock-out}}
    early lock-out: {faults: {worker-5-6: "lock-out:onset=0"}}
  training.aggregation: [guarded-mda, smea, caf]
columns: training.aggregation
