#!/usr/bin/env bash
# Runs the image in dist/ as its own user, without capabilities and on a read-only root. Then lints the chart, and runs its
# commands and probes as three pods. Last come the tests of tests/kubernetes with this chart and the image's executable, and a rollout
# in real time, for which KEYS sets the number of keys. Needs root, Go, iproute2 and curl. All of it happens in private namespaces,
# without a route out.
set -euo pipefail
shopt -s inherit_errexit
cd "$(dirname "$0")/.."
if [ $$ != 1 ]; then
  work=$(mktemp -d)
  trap 'rm -f "$work.test"; rmdir "$work"' EXIT
  go test -c -vet=off -pgo=off -o "$work.test" ./tests/kubernetes # it may have to download modules
  unshare --net --mount --pid --fork --kill-child --mount-proc packaging/test-image.sh "$work"
  exit
fi
work=$1 image=$(echo dist/evald-*.oci.tar) chart=$(echo dist/evald-chart-*.tgz)
PATH=$PWD/.release/tools/bin:$PATH:/usr/sbin
mount -t tmpfs tmpfs "$work"
root=$work/root
declare -A pids

check() { # WHAT COMMAND...
  if "${@:2}"; then echo "ok   $1"; else echo "FAIL $1"; tail -n 20 "$work"/*/log; exit 1; fi
}
fails() { ! "$@" >/dev/null 2>&1; }
wait_for() { local end=$((SECONDS + 60)); until "$@" >/dev/null 2>&1; do [ $SECONDS -lt $end ] || return 1; sleep 0.1; done; }
config() { jq -r ".config | $1" "$work/config.json"; }

# unpack extracts this machine's platform, and adds the mount points of a container runtime. skopeo verifies the digests.
unpack() {
  skopeo --insecure-policy copy -q "oci-archive:$image" "dir:$work/image"
  skopeo inspect --config "dir:$work/image" >"$work/config.json"
  mkdir "$root"
  local layer
  for layer in $(jq -r '.layers[].digest[7:]' "$work/image/manifest.json"); do tar --numeric-owner -xf "$work/image/$layer" -C "$root"; done
  mkdir "$root"/{proc,dev}
  touch "$root"/{dev/null,etc/hosts}
  printf '*3\r\n%s\r\nSET\r\n%s\r\na\r\n%s\r\n1\r\n' \$3 \$1 \$1 >"$root/in.aof"
  chmod -R a+rX "$root"/{dev,in.aof,etc/hosts}
  chmod 755 "$root"
  echo "127.0.0.1 localhost" >"$root/etc/hosts"
  ip link add name pods type bridge
  ip link set pods up
}

# pod creates a network namespace with the address 10.0.0.NUMBER, a volume and an environment.
pod() { # NAME NUMBER VARIABLE=VALUE...
  local dir=$work/$1
  mkdir "$dir"
  cp -a "$root/data" "$dir/data"
  { config '.Env[]'; printf '%s\n' "${@:3}"; } >"$dir/env"
  touch "$dir"/{net,log}
  unshare --net="$dir/net" true
  ip link add name "pod$2" up master pods type veth peer name eth0 netns "$dir/net"
  nsenter --net="$dir/net" sh -ec "ip link set lo up; ip address add 10.0.0.$2/24 dev eth0; ip link set eth0 up"
}

# enter replaces this shell with a container in a pod. The command is its process 1.
enter() { # POD COMMAND...
  local environment
  mapfile -t environment <"$work/$1/env"
  # shellcheck disable=SC2016
  exec nsenter --net="$work/$1/net" unshare --mount --uts --pid --fork --kill-child sh -ec '
    root=$1 pod=$2; shift 2
    echo "${pod##*/}" >/proc/sys/kernel/hostname
    mount --bind -o ro "$root" "$root"
    mount --bind "$pod/data" "$root/data"
    mount --bind /dev/null "$root/dev/null"
    mount -t proc proc "$root/proc"
    exec setpriv --no-new-privs env -i "$@"' sh "$root" "$work/$1" "${environment[@]}" \
    "$(command -v chroot)" --userspec="$(config .User)" --groups= "$root" "${@:2}"
}
run() { (enter "$@"); }
ask() { run "$1" /evald cli -e "${@:2}" 2>&1; }
start() { enter "$1" "$(config '.Entrypoint[0]')" "${@:2}" >>"$work/$1/log" 2>&1 & pids[$1]=$!; }
server() { pgrep -P "${pids[$1]}"; }
stop() { kill -s "$(config .StopSignal)" "$(server "$1")" && wait "${pids[$1]}"; }

alone() {
  local command
  mapfile -t command < <(config '.Cmd[]')
  pod alone 1 EVALD_REQUIREPASS=secret REDISCLI_AUTH=secret
  start alone "${command[@]}"
  check "it starts" wait_for ask alone PING
  check "it runs as its own user" grep -qP '^Uid:(\t65532){4}$' "/proc/$(server alone)/status"
  check "without capabilities" grep -qP '^CapPrm:\t0+$' "/proc/$(server alone)/status"
  check "on a read-only root" grep -qE '^\S+ / \S+ ro,' "/proc/$(server alone)/mounts"
  check "it runs a script" test "$(ask alone EVAL "return redis.call('SET', KEYS[1], 'kept')" 1 k)" = OK
  check "it wants the password" grep -q NOAUTH <<<"$(nsenter --net="$work/alone/net" env -i "$root/evald" cli PING 2>&1)"
  check "it reads an append-only file" run alone /evald import /in.aof --check
  check "it stops when it is told to" stop alone
  start alone "${command[@]}"
  wait_for ask alone PING
  check "another container finds the data" test "$(ask alone GET k)" = kept
  ask alone SHUTDOWN >/dev/null || true
  check "SHUTDOWN ends it" wait "${pids[alone]}"
  check "it credits Valkey" grep -q "Valkey contributors" "$root/usr/share/doc/evald/NOTICE"
  check "it has Go's licence" grep -q '^Go go.*: LICENSE$' "$root/usr/share/doc/evald/THIRD_PARTY_NOTICES"
  check "it has CA certificates" grep -q "BEGIN CERTIFICATE" "$root/etc/ssl/certs/ca-certificates.crt"
}

render() { helm template "$1" "$chart" --set image.repository=your-registry/evald "${@:2}"; }
objects() { yq -o json | jq -sS 'sort_by(.kind)'; }

lint() {
  check "Helm lints the chart" helm lint --quiet --strict "$chart" --set image.repository=your-registry/evald
  check "the chart names this image" grep -qF "/evald:$(tar -xOf "$image" index.json |
    jq -r '.manifests[0].annotations["org.opencontainers.image.ref.name"]')\"" <<<"$(render evald)"
}

container() { jq -r ".[] | select(.kind == \"StatefulSet\").spec.template.spec.containers[0] | $1" "$work/objects.json"; }
# probe does what the kubelet does: it connects to the pod's address.
probe() { # POD readinessProbe|livenessProbe
  local net=--net=$work/$1/net address
  address=$(awk -v pod="$1." 'index($2, pod) == 1 { print $1 }' "$root/etc/hosts")
  case $(container ".$2 | keys[] | select(IN(\"httpGet\", \"tcpSocket\"))") in
  httpGet) nsenter "$net" curl -fsS -m 3 --noproxy '*' \
    "http://$address:$(container ".$2.httpGet as \$get | .ports[] | select(.name == \$get.port) | \"\(.containerPort)\(\$get.path)\"")" ;;
  tcpSocket) nsenter "$net" bash -c ": </dev/tcp/$address/$(container ".$2.tcpSocket.port")" ;;
  *) return 1 ;;
  esac
}

# cluster runs a release in the namespace "test". A secret's value is its name and key, and optional keys are absent.
cluster() { # RELEASE FIRST_NUMBER HELM_OPTION...
  local name=$1 arguments environment service i
  render "$name" "${@:3}" | objects >"$work/objects.json"
  mapfile -t arguments < <(container '.args[] | gsub("\\$\\(NS\\)"; "test")')
  mapfile -t environment < <(container '.env[] | select(.valueFrom.secretKeyRef.optional | not)
    | "\(.name)=\(.value // (.valueFrom.secretKeyRef | values | .name + "-" + .key) // "test")"')
  service=$(jq -r '.[] | select(.kind == "StatefulSet").spec.serviceName' "$work/objects.json")
  for i in 0 1 2; do
    pod "$name-$i" $(($2 + i)) "${environment[@]}"
    echo "10.0.0.$(($2 + i)) $name-$i.$service.test.svc" >>"$root/etc/hosts"
  done
  start "$name-0" "${arguments[@]}"
  check "$name: a node that waits for the others is alive" wait_for probe "$name-0" livenessProbe
  check "$name: and not ready" fails probe "$name-0" readinessProbe
  for i in 1 2; do start "$name-$i" "${arguments[@]}"; done
  for i in 0 1 2; do check "$name: node $i of three gets ready" wait_for probe "$name-$i" readinessProbe; done
  check "$name: one node takes a write" wait_for ask "$name-1" SET k v
  check "$name: another reads it" test "$(ask "$name-2" GET k)" = v
  check "$name: maxmemory is set" grep -qx $(($(container '.env[] | select(.name == "EVALD_MAXMEMORY").value
    | sub("mb"; "") | sub("gb"; "*1024")') << 20)) <<<"$(ask "$name-0" CONFIG GET maxmemory)"
  for i in 1 2; do check "$name: node $i stops" stop "$name-$i"; done
  check "$name: a node without a majority is not ready" wait_for fails probe "$name-0" readinessProbe
  check "$name: and alive" probe "$name-0" livenessProbe
  check "$name: and stops" stop "$name-0"
}

go_tests() { (cd tests/kubernetes && "$work.test" -chart "../../$chart" -binary "$root/evald" -test.timeout 30m "$@"); }

unpack
alone
lint
cluster evald 10
cluster sharded 20 --set shards=2,maxmemory=100mb,secretName=other,antiAffinity=false,storage.className=fast
check "tests/kubernetes passes" go_tests
check "a rollout loses nothing" go_tests -test.v -test.run '^TestRollout$' -real-time -keys "${KEYS:-100000}"
