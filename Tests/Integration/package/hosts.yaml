# A short run on one other host.
security: none
model: {analytic: quadratic}
training: {steps: 20}
servers:
  byzantine: 0
  nodes: [{id: server-0, host: alpha, address: "tcp://127.0.0.1:PORT"}]
workers:
  byzantine: 0
  nodes: [{id: worker-0, host: alpha}, {id: worker-1, host: alpha}]
