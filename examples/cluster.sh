#!/bin/sh
# Starts three nodes of a cluster on this machine and says how to use them. Ctrl-C ends them; their data stay.
#   examples/cluster.sh ./evald [DIR]
set -eu
evald=$1
dir=${2:-data/cluster}
nodes=127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
pids=

end() {
	trap '' INT TERM
	[ -z "$pids" ] || kill $pids 2>/dev/null || true
	wait
}
trap end EXIT
trap 'exit 0' INT TERM

mkdir -p "$dir"
for port in 7001 7002 7003; do
	"$evald" serve --cluster "$nodes" --addr "127.0.0.1:$port" --dir "$dir/$port" >>"$dir/$port.log" 2>&1 &
	pids="${pids:+$pids }$!"
done
until status=$("$evald" cluster status --addr 127.0.0.1:7001 2>/dev/null) && [ "$(echo "$status" | grep -c ' follows')" = 2 ]; do
	for pid in $pids; do
		kill -0 "$pid" 2>/dev/null || { echo "a node has ended:"; tail -n 3 "$dir"/*.log; exit 1; }
	done
	sleep 0.2
done
cat <<END
$status

Three nodes run on 127.0.0.1, ports 7001, 7002 and 7003. Their logs and data are in $dir.
  redis-cli -c -p 7002 set k v                      any node will do
  $evald cluster status --addr 127.0.0.1:7001
  $evald cluster failover --addr 127.0.0.1:7001 127.0.0.1:7003
  kill -9 ${pids%% *}     the others elect a new leader
Ctrl-C ends them all.
END
wait
