#!/usr/bin/env bash
# Builds the image and runs it as packaging/compose.yaml does: without rights, on a file system that it cannot write to. Then
# starts three nodes with the arguments and probes of packaging/kubernetes.yaml. ENGINE is docker or podman.
set -euo pipefail
cd "$(dirname "$0")/.."
engine=${ENGINE:-$(command -v docker || command -v podman || { echo "this needs docker or podman" >&2; exit 1; })}
name=evald-test-$$
aof=$(mktemp)
cleanup() {
  rm -f "$aof"
  "$engine" rm -fv $name $name-{0,1,2} || true
  "$engine" volume rm $name $name-{0,1,2} || true
  "$engine" network rm $name || true
  "$engine" rmi $name || true
}
trap 'cleanup >/dev/null 2>&1' EXIT

check() { local what=$1; shift; if "$@"; then echo "ok   $what"; else echo "FAIL $what"; exit 1; fi; }
run() { # NAME OPTION... IMAGE ARGUMENT...
  "$engine" run -d --name "$1" -v "$1:/data" --read-only --cap-drop ALL --security-opt no-new-privileges \
    -e EVALD_REQUIREPASS=secret -e REDISCLI_AUTH=secret "${@:2}" >/dev/null
}
ask() { "$engine" exec "$1" /evald cli -e "${@:2}" 2>&1; }
wait_for() { local end=$((SECONDS + 60)); until "$@" >/dev/null 2>&1; do [ $SECONDS -lt $end ] || return 1; sleep 0.1; done; }
code() { "$engine" inspect --format '{{.State.ExitCode}}' "$1"; }

"$engine" build -t $name -f packaging/Dockerfile .
run $name $name
check "it starts" wait_for ask $name PING
check "it runs a script" test "$(ask $name EVAL "return redis.call('SET', KEYS[1], 'kept')" 1 k)" = OK
check "it wants the password" grep -q NOAUTH <<<"$("$engine" exec -e REDISCLI_AUTH= $name /evald cli PING 2>&1)"
printf '*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n' >"$aof"
chmod a+r "$aof"
check "it reads an append-only file" "$engine" run --rm --read-only -v "$aof:/in.aof:ro,z" $name import /in.aof --check
"$engine" stop $name >/dev/null
check "it stops when it is told to" test "$(code $name)" = 0
"$engine" rm $name >/dev/null
run $name $name
wait_for ask $name PING
check "another container finds the data" test "$(ask $name GET k)" = kept
ask $name SHUTDOWN >/dev/null || true
check "SHUTDOWN ends it" test "$("$engine" wait $name)" = 0

list() { sed -n "s/.*$1: \[\([^]]*\)\].*/\1/p" packaging/kubernetes.yaml | sed 's/, / /g; s/"//g; s/$(NS)/test/g'; }
node() { # shellcheck disable=SC2046
  run "$name-$1" --network $name --hostname "evald-$1" --network-alias "evald-$1.evald.test.svc" -e EVALD_CLUSTER_SECRET=secret $name $(list args)
}
ready() { # shellcheck disable=SC2046
  "$engine" exec "$name-$1" $(list command)
}
alive() { ! grep -q refused <<<"$("$engine" exec "$name-$1" /evald cli --addr "127.0.0.1:$(sed -n 's/.*tcpSocket: {port: \([0-9]*\).*/\1/p' packaging/kubernetes.yaml)" PING 2>&1)"; }
"$engine" network create $name >/dev/null
node 0
check "a node that waits for the others is alive" wait_for alive 0
check "and not ready" eval '! ready 0 >/dev/null 2>&1'
node 1; node 2
for i in 0 1 2; do check "node $i of three gets ready" wait_for ready $i; done
"$engine" stop $name-1 $name-2 >/dev/null
check "a node without a majority is not ready" eval '! ready 0 >/dev/null 2>&1'
check "and alive" alive 0
