# A Flower app of the Message API, without its trusted server. Documentation/flower.md explains it.
model:
  flower: flower-app
  run_config: {num-server-rounds: 10}
  node_config: {partition-id: "{index}", num-partitions: "{count}"}
data: {path: ../../../Datasets/mnist}
servers: {count: 5, byzantine: 1}
workers: {count: 7, byzantine: 2}
