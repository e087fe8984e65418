# shellcheck shell=bash
# Runs of the main job on all hosts, and checks of their results. Sourced after network.sh, with the directory of a
# reference run: the same job on one host without disruptions, with at least as many steps. Each test defines
# `directory_of ID`, the directory of a node.

: "${root:?}" "${program:?}" "${work:?}" "${hosts:?}" "${laptop:?}"
reference=$1
# Enough for nodes to catch up before the end.
steps=200
tolerance=0.01

# For tests that do not depend on the size of vectors. Encrypting those of the main job takes most of a run's CPU
# time, and this model has a tenth of its parameters.
small_model=(--set model.architecture=logistic)

# limit_links RATE: limits what each host sends, so that a run outlasts its disturbances on any processor.
limit_links() {
  local host
  for host in "${hosts[@]}"; do
    tc -n "$(namespace "$host")" qdisc replace dev eth0 root tbf rate "$1" burst 64kb latency 400ms
  done
}

# Replaces the reference run by one with the small model.
simulate_small_reference() {
  reference=$work/reference
  "$program" simulate "$root/topologies/mnist.yaml" "${small_model[@]}" --set 'faults={}' \
    --set "training.steps=$steps" --run-directory "$reference" --quiet >"$work/reference.txt"
}

# The accuracy of the reference run after the same number of steps.
expected_accuracy() { jq "select(.evaluated == $steps).accuracy" "$reference/nodes/server-0/metrics.jsonl"; }

# host_of ID: node k of each role is on host k modulo the number of hosts.
host_of() { echo "${hosts[${1#*-} % ${#hosts[@]}]}"; }

# nodes_on HOST...: the IDs of their nodes.
nodes_on() { servers_on "$@" && workers_on "$@"; }
servers_on() { of_role server 5 "$@"; }
workers_on() { of_role worker 7 "$@"; }

of_role() {
  local role=$1 count=$2 k
  shift 2
  for ((k = 0; k < count; k++)); do
    [[ " $* " != *" $(host_of "$role-$k") "* ]] || echo "$role-$k"
  done
}

# nodes_except HOST: the IDs of the nodes on all other hosts.
nodes_except() { nodes_on "${hosts[@]}" | grep --invert-match --line-regexp --fixed-strings "$(nodes_on "$1")"; }

# write_topology FILE: with `byzsgd init`, for these hosts.
write_topology() {
  local arguments=() host
  for host in "${hosts[@]}"; do arguments+=(--host "$host"); done
  on "$laptop" "$program" init "${arguments[@]}" --servers 5 --workers 7 --data "$root/Datasets/mnist" --output "$1" \
    >"$work/init.txt"
  replace "$1" 'steps: 500' "steps: $steps"
}

# replace FILE TEXT REPLACEMENT: fails if TEXT is missing.
replace() {
  grep --quiet --fixed-strings "$2" "$1" || fail "$1 should contain '$2'"
  sed -i "s|$2|$3|" "$1"
}

# step_of ID: its last completed step, 0 if there is none.
step_of() {
  local lines
  lines=$(tail -n 5 "$(directory_of "$1")/metrics.jsonl" 2>/dev/null) || true
  # The greedy `.*` finds the last match.
  if [[ $lines =~ .*\"step\":([0-9]+), ]]; then echo "${BASH_REMATCH[1]}"; else echo 0; fi
}

# have_reached STEP ID...
have_reached() {
  local step=$1 id
  shift
  for id in "$@"; do [ "$(step_of "$id")" -ge "$step" ] || return 1; done
}

# highest_step ID...: the highest step that one of them has completed.
highest_step() {
  local id
  for id in "$@"; do step_of "$id"; done | sort -n | tail -n 1
}

# cut_off HOST: disconnects it after step 50, until the other hosts have completed 50 more steps. Sets the times
# `unplugged_at` and `plugged_in_at`.
cut_off() {
  local host=$1 all others reached
  mapfile -t others < <(nodes_except "$host")
  mapfile -t all < <(nodes_on "${hosts[@]}")
  wait_until 600 "all nodes complete step 50" have_reached 50 "${all[@]}"
  unplug "$host"
  unplugged_at=$(now)
  reached=$(highest_step "${others[@]}")
  log "disconnected $host at step $reached"
  wait_until 600 "the other hosts continue without $host" have_reached $((reached + 50)) "${others[@]}"
  plugged_in_at=$(now)
  plug_in "$host"
  log "reconnected $host after $(difference "$plugged_in_at" "$unplugged_at") s; the other hosts are at step" \
    "$(highest_step "${others[@]}")"
}

# check_cut HOST: no node used vectors of HOST while it was disconnected, and all nodes used them again afterwards.
check_cut() {
  local host=$1 id peer late back max_seconds=0
  for id in $(nodes_except "$host"); do
    for peer in $(peers_on "$host" "$id"); do
      read -r late back < <(use_of "$id" "$peer")
      [ "$late" = null ] || fail "$id used a vector of $peer in step $late, while $host was disconnected"
      [ "$back" != null ] || fail "$id used no vector of $peer after $host was reconnected"
      max_seconds=$(printf '%s\n' "$max_seconds" "$back" | sort -g | tail -n 1)
    done
  done
  log "all nodes used vectors of all nodes on $host again within $max_seconds s"
}

# peers_on HOST ID: the nodes on HOST that send vectors to ID.
peers_on() { if [[ $2 == server-* ]]; then workers_on "$1"; else servers_on "$1"; fi; }

# use_of ID PEER: the first step in which ID used a vector of PEER while that was disconnected, and the seconds from the
# reconnection until it used one again; null for never.
use_of() {
  jq --slurp --raw-output --arg peer "$2" --argjson unplugged "$unplugged_at" --argjson plugged_in "$plugged_in_at" \
    --argjson start "$(jq .started_at "$(directory_of "$1")/summary.json")" \
    'map(select(.step) | {step, at: ($start + .seconds), uses: ((.workers // .servers // []) | any(. == $peer))})
      # Vectors that arrived before can be for the steps right after the disconnection.
      | (map(select(.at > $unplugged))[0].step + 3) as $alone
      | map(select(.uses)) as $used
      | ($used | map(select(.step >= $alone and .at < $plugged_in))[0].step) as $late
      | ($used | map(select(.at > $plugged_in))[0].at) as $back
      | "\($late) \(if $back then ($back - $plugged_in) * 100 | round / 100 else null end)"' \
    "$(directory_of "$1")/metrics.jsonl"
}

# check_nodes: all have completed the last step, and the servers have the accuracy of the reference run.
check_nodes() {
  local id
  for id in $(nodes_on "${hosts[@]}"); do
    expect "outcome of $id" completed "$(jq --raw-output .outcome "$(directory_of "$id")/summary.json")"
    expect "last step of $id" "$steps" "$(jq .step "$(directory_of "$id")/summary.json")"
  done
  for id in $(servers_on "${hosts[@]}"); do
    expect_near "accuracy of $id" "$(expected_accuracy)" "$(jq .accuracy "$(directory_of "$id")/summary.json")"
  done
}

# check_summary FILE
check_summary() {
  expect "outcome in $1" completed "$(jq --raw-output .outcome "$1")"
  expect "steps in $1" "$steps" "$(jq .steps "$1")"
  expect "lost nodes in $1" '[]' "$(jq --compact-output '[.lost // [] | .[]]' "$1")"
  expect_near "accuracy in $1" "$(expected_accuracy)" "$(jq .accuracy "$1")"
}

# Options that restart a server and pause a worker, each on its own host.
failures=(--fault "server-1=restart:after_ms=500,step=60" --fault "worker-2=pause:ms=500,step=80")

# check_failures FILE: the summary has exactly these injected incidents, and both have ended.
check_failures() {
  expect "injected incidents in $1" "${failures[1]} ${failures[3]}" \
    "$(jq --raw-output '[.incidents[] | select(.is_injected) | "\(.node)=\(.fault)"] | sort | join(" ")' "$1")"
  expect "open injected incidents in $1" 0 "$(jq '[.incidents[] | select(.is_injected and .is_open)] | length' "$1")"
  expect "restarts of server-1 in $1" 1 "$(jq '.servers[1].restarts' "$1")"
}

# expect_near WHAT EXPECTED FOUND: for accuracies, which may differ by `tolerance`.
expect_near() {
  jq --exit-status --null-input --argjson a "${2:-null}" --argjson b "${3:-null}" --argjson tolerance "$tolerance" \
    '$a != null and $b != null and ($a - $b | fabs) <= $tolerance' >/dev/null ||
    fail "$1: expected $2 within $tolerance, found ${3:-nothing}"
}
