#!/usr/bin/env bash
# Compares the memory of evald and redis-server after loading the same keys: 1M strings of 32 bytes, a sorted set of 1M members, 100k
# hashes of 10 fields, 100k lists of 10 elements; first without files, then each with its log on disk. Needs redis-server and
# redis-cli. Usage: bench/memory.sh ./evald
set -euo pipefail
evald=$(realpath "${1:?path of evald}")
dir=$(mktemp -d)
pid=
trap '[ -n "$pid" ] && kill "$pid" 2>/dev/null; rm -rf "$dir"' EXIT
port=$((20000 + RANDOM % 20000))

generate() { # RESP commands that make the keys of shape $1
  awk -v shape="$1" '
    function arg(s) { return sprintf("$%d\r\n%s\r\n", length(s), s) }
    BEGIN {
      srand(1)
      if (shape == "strings") for (i = 0; i < 1000000; i++)
        printf "*3\r\n%s%s%s", arg("SET"), arg(sprintf("key:%012d", i)), arg(sprintf("%032d", i) "")
      if (shape == "zset") for (i = 0; i < 1000000; i++)
        printf "*4\r\n%s%s%s%s", arg("ZADD"), arg("z"), arg(int(rand() * 1000000)), arg(sprintf("m%09d", i))
      if (shape == "hashes") for (i = 0; i < 100000; i++) {
        printf "*22\r\n%s%s", arg("HSET"), arg("h:" i)
        for (f = 0; f < 10; f++) printf "%s%s", arg("field" f), arg("value:" i * f)
      }
      if (shape == "lists") for (i = 0; i < 100000; i++) {
        printf "*12\r\n%s%s", arg("RPUSH"), arg("l:" i)
        for (f = 0; f < 10; f++) printf "%s", arg("item:" i * f)
      }
    }'
}

resident() { awk '/RssAnon/ { print $2 }' "/proc/$pid/status"; }

measure() { # shape, server: prints resident kB before and after the load
  rm -rf "$dir/data"; mkdir "$dir/data"
  case $2 in
    evald-memory) "$evald" serve --addr "127.0.0.1:$port" --in-memory >"$dir/log" 2>&1 & ;;
    redis-memory) redis-server --port "$port" --save '' --dir "$dir/data" >"$dir/log" 2>&1 & ;;
    evald-disk) "$evald" serve --addr "127.0.0.1:$port" --dir "$dir/data" --appendfsync everysec >"$dir/log" 2>&1 & ;;
    redis-disk) redis-server --port "$port" --save '' --appendonly yes --dir "$dir/data" >"$dir/log" 2>&1 & ;;
  esac
  pid=$!
  until redis-cli -p "$port" ping >/dev/null 2>&1; do sleep 0.1; done
  sleep 5 # both give back what they used to start
  local before; before=$(resident)
  redis-cli -p "$port" --pipe <"$dir/$1" >"$dir/pipe" || { cat "$dir/pipe" >&2; exit 1; }
  sleep 5
  local after; after=$(resident)
  kill "$pid"; wait "$pid" 2>/dev/null || true
  pid=
  echo "$before $after" # the caller goes on now
}

printf '%-8s %-7s %10s %10s %7s %22s %7s\n' shape data 'evald kB' 'redis kB' ratio 'growth evald/redis kB' ratio
for shape in strings zset hashes lists; do
  generate $shape >"$dir/$shape"
  for data in memory disk; do
    read -r eb ea < <(measure $shape evald-$data)
    read -r rb ra < <(measure $shape redis-$data)
    awk -v s=$shape -v d=$data -v eb="$eb" -v ea="$ea" -v rb="$rb" -v ra="$ra" 'BEGIN {
      printf "%-8s %-7s %10d %10d %6.2fx %11d/%-10d %6.2fx\n", s, d, ea, ra, ea/ra, ea-eb, ra-rb, (ea-eb)/(ra-rb) }'
  done
done
