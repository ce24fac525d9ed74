#!/usr/bin/env bash
# Counts the user-space instructions that evald and its previous release execute for one request, under Valgrind. Unlike a timing,
# the count hardly depends on the machine's load. It fails if a workload takes 3% more than in that release.
# Usage: instructions.sh EVALD-BINARY [WORKLOAD...]. PREVIOUS and POLICIES are as for compare.sh.
set -euo pipefail
evald=$(realpath "$1")
shift
# shellcheck source=tests/clients/lib.sh
. "$(dirname "$0")/../tests/clients/lib.sh"
command -v valgrind >/dev/null || { echo "valgrind is not installed" >&2; exit 1; }
previous=${PREVIOUS:-$("$(dirname "$0")/previous.sh")}
[ "$previous" = none ] || command -v "$previous" >/dev/null || { echo "PREVIOUS: $previous is not an executable" >&2; exit 1; }
[ $# -gt 0 ] || set -- recipe_lock_release recipe_sliding_window recipe_leaderboard_page get set

tmp=$(mktemp -d)
pid=
trap '[ -z "$pid" ] || kill -9 "$pid" 2>/dev/null || true; rm -rf "$tmp"' EXIT

# run BINARY REQUESTS sets total to the instructions of a server from its start to its end. The garbage collector is off, because the
# number of its cycles would vary.
run() {
  local port flags=(--in-memory)
  port=$(free_port)
  [ "$policy" = none ] || flags=(--appendfsync "$policy")
  rm -rf "$tmp/data"
  GOGC=off GODEBUG=asyncpreemptoff=1 valgrind -q --tool=cachegrind --cache-sim=no --cachegrind-out-file="$tmp/counts" \
    "$1" serve --addr "127.0.0.1:$port" --dir "$tmp/data" "${flags[@]}" >"$tmp/log" 2>&1 &
  pid=$!
  wait_for "$port" "$pid" "$tmp/log"
  "$evald" bench --addr "127.0.0.1:$port" --script "$workload" --requests "$2" --keyspace 2000 --clients 1 --pipeline 16 --rounds 1 \
    --keep >"$tmp/bench" 2>&1 || { cat "$tmp/bench" >&2; exit 1; }
  kill "$pid"
  wait "$pid"
  pid=
  total=$(awk '/^summary:/ { print $2 }' "$tmp/counts")
}

# measure BINARY sets count. The difference of two runs leaves out the start and the shutdown.
measure() {
  local few=8000 many=40000 base
  run "$1" "$few"
  base=$total
  run "$1" "$many"
  count=$(((total - base) / (many - few)))
}

status=0
row() { printf '%-18s %-12s %12s %10s %7s\n' "$@"; }
row workload persistence instructions previous ratio
for policy in ${POLICIES:-none everysec}; do
  for workload in "$@"; do
    measure "$evald"
    ours=$count
    [ "$previous" != none ] || { row "$workload" "$policy" "$ours" - -; continue; }
    measure "$previous"
    row "$workload" "$policy" "$ours" "$count" "$(awk -v a="$ours" -v b="$count" 'BEGIN { printf "%.2fx", a / b }')"
    [ $((100 * ours)) -le $((103 * count)) ] || status=1
  done
done
[ "$status" = 0 ] || echo "a workload takes over 3% more instructions than in the previous release" >&2
exit "$status"
