# Attackers let two servers finish. Two slow workers took the median of these models and the attacker's as their result,
# and the other two servers never got their last momentums.
seed: 14
protocol: paper
model: {analytic: quadratic, dimension: 10, noise: 1}
training: {steps: 25, batch: 32, gather_every: 10, learning_rate: {initial: 0.5, decay_steps: 50}}
servers: {count: 5, byzantine: 1}
workers: {count: 7, byzantine: 2}
faults:
  server-4: "partial:step=25,share=0.6"
  worker-5: "partial:step=24,share=0.6"
  worker-6: "partial:step=24,share=0.6"
simulation: {worker_gradient_ms: {worker-0: 3000, worker-1: 3000}}
