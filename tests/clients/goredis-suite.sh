#!/bin/bash
# Runs the files of go-redis's own tests that match FILE, unchanged, against a new evald. At least PASSES tests must pass.
# Usage: goredis-suite.sh EVALD FILE PASSES. SUITE names a compiled suite; compiling one takes two CPU minutes.
set -euo pipefail
evald=$1 file=$2 want=$3
dir=$(mktemp -d) pid=
trap '[ -z "$pid" ] || { kill "$pid" && wait "$pid"; } || true; rm -rf "$dir"' EXIT

if [ -z "${SUITE:-}" ]; then
  package=github.com/redis/go-redis/v9 SUITE=$dir/suite
  version=$(go list -m -f '{{.Version}}' $package)
  (cd "$dir" && go mod init suite && go get -t "$package@$version" && go test -vet=off -c -o suite $package)
fi

# Many tests flush port 6379 whatever is configured, so they get a network of their own, in which that port is the new server.
if [ "${4:-}" != isolated ]; then
  SUITE=$SUITE unshare --map-root-user --net "$0" "$evald" "$file" "$want" isolated
  exit
fi
ip link set lo up

echo 'enable-debug-command yes' >"$dir/evald.conf" # one test rewrites this file
"$evald" serve --config "$dir/evald.conf" --appendfsync no --dir "$dir/data" --addr 127.0.0.1:6379 >"$dir/log" 2>&1 &
pid=$!
for _ in $(seq 100); do
  addr=$(grep -Eo -m1 '127\.0\.0\.1:[1-9][0-9]*' "$dir/log") && break
  sleep 0.1
done
[ -n "$addr" ] || { cat "$dir/log"; exit 1; }

echo "{\"db\":{\"endpoints\":[\"redis://$addr\"]}}" >"$dir/endpoints.json"
RE_CLUSTER=true REDIS_ENDPOINTS_CONFIG_PATH=$dir/endpoints.json REDIS_VERSION=${REDIS_VERSION:-8.8} \
  "$SUITE" -test.run '^TestGinkgoSuite$' -ginkgo.focus-file="/$file" -ginkgo.no-color | tee "$dir/out" || true
passed=$(sed -n 's/.* -- \([0-9]*\) Passed .*/\1/p' "$dir/out")
echo "$file: ${passed:-0} passed, $want required"
[ "${passed:-0}" -ge "$want" ]
