#!/bin/bash
# Runs one file of go-redis's own tests, unchanged, against a new evald. Fails unless at least PASSES tests pass.
# Usage: goredis-suite.sh EVALD FILE PASSES. SUITE names a compiled suite; compiling one takes two CPU minutes.
set -euo pipefail
evald=$1 file=$2 want=$3
dir=$(mktemp -d) pid=
trap '[ -z "$pid" ] || kill "$pid"; rm -rf "$dir"' EXIT

if [ -z "${SUITE:-}" ]; then
  package=github.com/redis/go-redis/v9 SUITE=$dir/suite
  version=$(go list -m -f '{{.Version}}' $package)
  (cd "$dir" && go mod init suite && go get -t "$package@$version" && go test -vet=off -c -o suite $package)
fi

# These tests flush port 6379, so they get a network of their own, in which that port is the new server.
port=0
if [ "$file" = timeseries_commands_test.go ] || [ "$file" = vectorset_commands_integration_test.go ]; then
  if [ "${4:-}" != isolated ]; then
    SUITE=$SUITE unshare --map-root-user --net "$0" "$evald" "$file" "$want" isolated
    exit
  fi
  ip link set lo up
  port=6379
fi

"$evald" serve --in-memory --dir "$dir" --addr 127.0.0.1:$port >"$dir/log" 2>&1 &
pid=$!
for _ in $(seq 100); do
  addr=$(grep -Eo -m1 '127\.0\.0\.1:[1-9][0-9]*' "$dir/log") && break
  sleep 0.1
done
[ -n "$addr" ] || { cat "$dir/log"; exit 1; }

# Without both variables and both filters, the suite connects to port 6379 and flushes it. Some files do so anyway.
case $file in
  probabilistic_test.go | json_test.go | search_test.go | timeseries_commands_test.go | vectorset_commands_integration_test.go) ;;
  *) echo "$file is not known to use only the configured server" >&2; exit 1 ;;
esac
echo "{\"db\":{\"endpoints\":[\"redis://$addr\"]}}" >"$dir/endpoints.json"
RE_CLUSTER=true REDIS_ENDPOINTS_CONFIG_PATH=$dir/endpoints.json REDIS_VERSION=${REDIS_VERSION:-7.4} \
  "$SUITE" -test.run '^TestGinkgoSuite$' -ginkgo.focus-file="/$file" -ginkgo.no-color | tee "$dir/out" || true
passed=$(sed -n 's/.* -- \([0-9]*\) Passed .*/\1/p' "$dir/out")
echo "$file: ${passed:-0} passed, $want required"
[ "${passed:-0}" -ge "$want" ]
