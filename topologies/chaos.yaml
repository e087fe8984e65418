# Four sites train on MNIST, and much goes wrong. Documentation/experiments.md#inject-failures explains its failures.
#
#   byzsgd launch topologies/chaos.yaml      real processes, which are killed and started again
#   byzsgd simulate topologies/chaos.yaml    the same failures in virtual time
name: chaos
model: {architecture: mlp}
data: {dataset: mnist, path: ../Datasets/mnist}
training: {steps: 300, gradient_clip: 2, weight_decay: 1.0e-4}
servers:
  byzantine: 1
  nodes:
    - {id: server-0, site: north}
    - {id: server-1, site: east}
    - {id: server-2, site: south}
    - {id: server-3, site: west}
workers:
  byzantine: 1
  nodes:
    - {id: worker-0, site: north}
    - {id: worker-1, site: east}
    - {id: worker-2, site: south}
    - {id: worker-3, site: west}
faults:
  # One site attacks throughout.
  west: reversed
  # The others reboot in turn.
  north: restart:step=50,after_ms=1000
  east: restart:step=100,after_ms=1000
  south: restart:step=150,after_ms=1000
  # A server's link is cut.
  server-0: partition:step=200,ms=1500
  # The power fails everywhere.
  server-0-3: restart:step=250,after_ms=2000
  worker-0-3: restart:step=250,after_ms=2000
