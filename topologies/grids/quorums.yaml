# What small quorums cost: servers that wait for the rest of the workers, n_w = 7 in the end, and servers that go on
# with the first q_w = 5, of which 2 may be Byzantine. Simulated.
name: quorums
topology: ../mnist.yaml
axes:
  "faults.worker-5, faults.worker-6": [none, sign-flip, little-is-enough, "little-is-enough:search=1"]
  training.aggregation: [mda, median, geometric-median, {rule: trimmed-mean, before: [nnm]}]
  quorum.grace_ms: [50, 0]
  protocol: [agreed, paper]
  seed: [1, 2, 3]
columns: training.aggregation
