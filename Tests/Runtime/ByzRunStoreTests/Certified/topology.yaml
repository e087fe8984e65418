name: t
run_id: first
seed: 1
model: {analytic: quadratic, dimension: 4, noise: 1.0}
training:
  steps: 10
  batch: 32
  balance: none
  local_steps: 1
  local_learning_rate: null
  precision: float32
  learning_rate: {initial: 0.5, decay_steps: 300.0}
  warmup_steps: 0
  cooldown_steps: 5
  momentum: {coefficient: 0.3, form: dampened, at: worker}
  gradient_clip: null
  weight_decay: 0.0
  gather_every: 1
  evaluate_every: 1
  best_by: loss
  aggregation: guarded-mda
protocol: agreed
security: curve
servers:
  byzantine: 1
  nodes:
    - {id: server-0, address: "tcp://127.0.0.1:17100", public_key: "ed25519-5{fX$Dfg:KLJ7Y#=2CS9>24T)MQ%Y&(R{&w}wVAT", site: alpha}
    - {id: server-1, address: "tcp://127.0.0.1:17101", public_key: "ed25519-}Bq>T2ua=%v9>WTt@X!gFH24&j22&:sv0(b1&+Wb", site: beta}
    - {id: server-2, address: "tcp://127.0.0.1:17102", public_key: "ed25519-)A+}zZd1]ve:F!N&qPjS++<1T2#&{x&Pkb5pC[KH", site: gamma}
    - {id: server-3, address: "tcp://127.0.0.1:17103", public_key: "ed25519-+OyfY:-JmjLTy.*uFHoCf{)B(qt(GUBTk]NPtGpB", site: delta}
workers:
  byzantine: 1
  nodes:
    - {id: worker-0, public_key: "ed25519-LhmI:a#I}mn]b0rGy8o09xi^Srm*P4]rvJr.J}Y8", site: alpha}
    - {id: worker-1, public_key: "ed25519-]CO=k*^y/%E^N}-I>}$Yb{p]/+cBBvO#cTciL=bR", site: beta}
    - {id: worker-2, public_key: "ed25519-/]6VMx@#2j9WGxj2uh#=tE>Xp8S.Y*J%wRN[}c+3", site: gamma}
    - {id: worker-3, public_key: "ed25519-:Uf-BD4n%!O]E^MRgcBR396/dF.0+$YY5ypm$2t2", site: delta}
quorum:
  grace_ms: 2592000000
  grace_share: 4.0
  start_grace_ms: 10000
  delta_ms: 500
  retry_ms: 250
  linger_ms: 600000
  retained_steps: 3
  memory_check_every: 1
checkpoint:
  every: 1
  keep_best: 3
faults: {}
simulation:
  delay_ms: {from: 0.1, to: 1.0}
  mbit_per_s: null
  gradient_ms: 1.0
