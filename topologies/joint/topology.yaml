# Five organisations train program/model.py, and one of them may be hostile. See Documentation/hosts/organisations.md.
name: hospitals
# Each new run with the same keys needs another id.
run_id: joint
model: {python: program/model.py}
data: {path: data}
training: {steps: 40, evaluate_every: 10}
quorum:
  # Once enough nodes are there, they wait up to ten minutes for the others before they begin.
  start_grace_ms: 600000
  # At the end, servers wait up to a minute for a site that still lacks the final model.
  linger_ms: 60000
servers:
  byzantine: 1
  nodes:
    - {id: server-0, host: alpha, address: "tcp://alpha:7000", bind: "tcp://*:7000"}
    - {id: server-1, host: beta, address: "tcp://beta:7001", bind: "tcp://*:7001"}
    - {id: server-2, host: gamma, address: "tcp://gamma:7002", bind: "tcp://*:7002"}
    - {id: server-3, host: delta, address: "tcp://delta:7003", bind: "tcp://*:7003"}
workers:
  byzantine: 1
  nodes:
    - {id: worker-0, host: alpha}
    - {id: worker-1, host: beta}
    - {id: worker-2, host: gamma}
    - {id: worker-3, host: delta}
    - {id: worker-4, host: epsilon}
