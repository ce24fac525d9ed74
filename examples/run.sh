#!/usr/bin/env bash
# Runs an example program with a server of its own, in memory, until it is interrupted. Usage: run.sh EVALD-BINARY NAME [flags]
set -euo pipefail
evald=$(realpath "$1") name=$2
shift 2
cd "$(dirname "$0")/.."
. tests/clients/lib.sh
main=$(compgen -G "examples/$name/main.*" | grep -v _test) || { echo "no example \"$name\", there are:" examples/*/ >&2; exit 1; }
tmp=$(mktemp -d)
port=$(free_port)
case $main in
  *.go)
    go build -o "$tmp/$name" "./examples/$name"
    program=("$tmp/$name" -redis "127.0.0.1:$port" "$@") ;;
  *.mjs)
    echo "building clients/ts ..."
    (cd clients/ts && npm ci --loglevel=error && npm run --silent generate && npm run --silent build)
    (cd "examples/$name" && npm install --loglevel=error --no-package-lock)
    program=(node "$main") ;;
  *.py)
    EVALD=$evald "${PYTHON:-python3}" clients/python/hatch_build.py
    export PYTHONPATH=clients/python/src
    program=("${PYTHON:-python3}" -m uvicorn --app-dir "examples/$name" --port 8086 main:app) ;;
esac
export REDIS_URL=redis://127.0.0.1:$port
"$evald" serve --addr "127.0.0.1:$port" --in-memory >"$tmp/evald.log" 2>&1 &
pids=($!)
trap 'kill "${pids[@]}" 2>/dev/null; wait "${pids[@]}" 2>/dev/null || true; rm -rf "$tmp"' EXIT
trap exit INT TERM
until "$evald" cli -e --addr "127.0.0.1:$port" PING >/dev/null 2>&1; do
  kill -0 "${pids[0]}" || { cat "$tmp/evald.log" >&2; exit 1; }
  sleep 0.05
done
sed -nE 's/^(\/\/)?[ \t]+(curl )/  \2/p' "$main"
"${program[@]}" &
pids+=($!)
wait "${pids[1]}"
