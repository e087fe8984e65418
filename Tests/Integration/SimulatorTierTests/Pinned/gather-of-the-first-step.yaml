# One server only withholds. The gather of step 0 waited for it as long as for a node that is still starting.
model: {analytic: quadratic, dimension: 10, noise: 1}
training: {steps: 100, learning_rate: 0.1, gather_every: 1}
protocol: agreed
servers: {count: 5, byzantine: 1}
workers: {count: 7, byzantine: 2}
faults: {server-4: "partial:share=0.792"}
