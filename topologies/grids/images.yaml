# How do three rules defend a convolutional network that trains from scratch? Each rule meets its worst attack, and then
# gets the better of two learning rates. Plain federated averaging has no defence, so only its runs without attack mean
# something. It takes more than half an hour:
#
# byzsgd sweep topologies/grids/images.yaml --code topologies/examples/images/images.py
name: images
topology: ../examples/images/images.yaml
set:
  servers: {count: 1}
  faults: {}
  training.evaluate_every: 500
axes:
  rule:
    fedavg: {training.aggregation: fedavg}
    mda: {training.aggregation: mda}
    trimmed mean after nnm: {training.aggregation: {rule: trimmed-mean, before: [nnm]}}
    guarded-mda: {training.aggregation: guarded-mda}
  data:
    IID: {data.partition: equal}
    Dirichlet 0.3: {data.partition: "dirichlet:alpha=0.3"}
  training.learning_rate.initial: [0.5, 1.5]
  attack:
    none:
    lock-out:onset=0: {faults.worker-5-6: "lock-out:onset=0"}
    smoothed-fang: {faults.worker-5-6: "smoothed-fang"}
    fang: {faults.worker-5-6: "fang"}
    fall-of-empires:search=1: {faults.worker-5-6: "fall-of-empires:search=1"}
worst_over: attack
best_over: training.learning_rate.initial
