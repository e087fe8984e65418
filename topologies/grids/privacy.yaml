# What does differential privacy cost beside attackers, and which rule suits it? The attacks are the two worst of
# byzsgd attack --quick at epsilon 3. Documentation/measurements/privacy.md says how to give the grid a ledger.
name: privacy
topology: ../examples/digits/private.yaml
set: {training.steps: 150, training.batch: 128, training.evaluate_every: 150}
axes:
  training.privacy.epsilon: [0.5, 1.2, 3]
  attack:
    none:
    resonant-inflation: {faults: {worker-5-6: resonant-inflation}}
    burst-inflation: {faults: {worker-5-6: burst-inflation}}
  training.aggregation: [guarded-mda, smea, caf]
columns: training.aggregation
