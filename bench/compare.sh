#!/usr/bin/env bash
# Compares evald with Redis, Valkey and its previous release, in alternating rounds: first in memory, then with fsync
# before every reply. Usage: compare.sh EVALD-BINARY [evald bench flags, e.g. --requests 1000000]
# docs/build/benchmark-tool.md describes the variables REDIS, VALKEY, PREVIOUS, POLICIES, PATTERNS and MIXES.
set -euo pipefail
evald=$(realpath "$1")
shift
. "$(dirname "$0")/../tests/clients/lib.sh"
redis=${REDIS:-redis-server}
valkey=${VALKEY:-$(command -v valkey-server || echo none)}
need() { command -v "$2" >/dev/null || { echo "$2 is not an executable: set $1 to the server's path" >&2; exit 1; }; }
need REDIS "$redis"
[ "$valkey" = none ] || need VALKEY "$valkey"
previous=${PREVIOUS:-$("$(dirname "$0")/previous.sh")}
[ "$previous" = none ] || need PREVIOUS "$previous"

workloads=(--script 'lock_release,sliding_window,leaderboard_page,recipes,get,set,two_writes')
for flag in "$@"; do
  case ${flag%%=*} in --script | --function | --command | --pattern) workloads=() MIXES=${MIXES:-none} ;; esac
done
mixes=$(realpath "$(dirname "$0")/mixes")
chosen=${MIXES:-sessions pages queue feeds}
[ "$chosen" != none ] || chosen=''
for mix in $chosen; do [ -f "$mixes/$mix.mix" ] || { echo "MIXES: there is no $mixes/$mix.mix" >&2; exit 1; }; done

tmp=$(mktemp -d)
pids=()
stop() {
  for pid in "${pids[@]}"; do kill "$pid" 2>/dev/null && wait "$pid" 2>/dev/null || true; done
  pids=() addrs='' names=''
}
trap 'stop; rm -rf "$tmp"' EXIT

# start NAME COMMAND... runs a server on a port of its own, in a directory of its own, and waits for it. PORT and DIR in
# the command stand for these.
start() {
  local name=$1 binary=$2 port dir
  [ "$binary" != none ] || return 0
  port=$(free_port) dir=$tmp/$policy-$1
  shift 2
  mkdir "$dir"
  set -- "${@//PORT/$port}"
  "$binary" "${@//DIR/$dir}" >"$dir.log" 2>&1 &
  pids+=($!)
  wait_for "$port" "${pids[-1]}" "$dir.log"
  addrs+=${addrs:+,}127.0.0.1:$port
  names+="s/127.0.0.1:$port/$(printf '%15s' "$name")/g;"
}

# measure FLAG... runs the generator, and puts the servers' names in place of their addresses.
measure() { "$evald" bench --addr "$addrs" --warmup "$@" | sed "$names"; }

"$redis" --version
[ "$valkey" = none ] || "$valkey" --version
"$evald" version
[ "$previous" = none ] || echo "previous: $("$previous" version) ($(basename "$previous"))"
echo "$(nproc) CPUs, $(awk -F': ' '/model name/{print $2; exit}' /proc/cpuinfo), $(uname -sr), $(date -u +%F)"
for policy in ${POLICIES:-none always}; do
  stop
  ours=(--in-memory) theirs=(--appendonly no)
  [ "$policy" = none ] || ours=(--dir DIR --appendfsync "$policy") theirs=(--appendonly yes --appendfsync "$policy")
  start evald "$evald" serve --addr 127.0.0.1:PORT "${ours[@]}"
  theirs+=(--port PORT --bind 127.0.0.1 --dir DIR --save '')
  start redis "$redis" "${theirs[@]}"
  start valkey "$valkey" "${theirs[@]}"
  start previous "$previous" serve --addr 127.0.0.1:PORT "${ours[@]}"
  printf '\npersistence: %s\n\n' "$policy"
  if [ -n "${PATTERNS:-}" ]; then
    measure --pattern "$PATTERNS" "$@" | tr -s ' '
    continue
  fi
  for pipeline in 1 16; do
    measure --clients 50 --pipeline "$pipeline" "${workloads[@]}" "$@"
    echo
  done
  for mix in $chosen; do
    echo "mix: $mix"
    mapfile -t flags < <(grep -v '^#' "$mixes/$mix.mix")
    (cd "$mixes" && measure --clients 50 "$@" "${flags[@]}" --teardown flush.lua)
    echo
  done
done
