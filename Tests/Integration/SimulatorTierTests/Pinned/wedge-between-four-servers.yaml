# Attackers delay the messages of server-0, and make server-2 give up each agreement. It then kept its own model in
# every gather, while the other two were poisoned.
model: {analytic: quadratic, dimension: 2}
training: {steps: 30, gather_every: 3}
servers: {count: 4, byzantine: 1}
workers: {count: 4, byzantine: 1}
quorum: {linger_ms: 100000}
faults: {server-3: wedge, worker-3: wedge}
simulation:
  slow_links: [{from: [server-0], to: [server-2, worker-0, worker-1, worker-2, worker-3], delay_ms: 20000}]
