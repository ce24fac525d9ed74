# shellcheck shell=bash
# The stage runner of .ci/run and .ci/full. A script declares its stages with `stage`, then calls `run_stages "$@"`.
# Stages run one at a time, also after a failure. Logs and results are kept in .ci/results/<script>.

script=.ci/$(basename "$0")
results=.ci/results/$(basename "$0")
names=()
commands=()

# stage NAME COMMAND declares a stage. The first one prepares the others, so it runs every time.
stage() {
  names+=("$1")
  commands+=("$2")
}

# in_memory COMMAND... keeps a command's temporary files in /dev/shm, if that has 8 GB free. An fsync on a shared disk can outlast an
# election timeout or a driver's timeout.
in_memory() (
  if [ "$(findmnt -bnf -O nonoexec -o AVAIL /dev/shm 2>/dev/null || echo 0)" -gt $((8 << 30)) ]; then
    scratch=$(mktemp -d /dev/shm/XXX) || exit # short, because it begins the paths of Unix sockets
    trap 'rm -rf "$scratch"' EXIT
    chmod 1777 "$scratch"
    export TMPDIR=$scratch
  fi
  "$@"
)

# slow_tests DIRECTORY declares a stage with the slow tests of one package.
slow_tests() { stage "$1" "in_memory make -s test-slow PKG=./$1"; }

# file_of NAME prints the path of a stage's result: its verdict, seconds and commit. Its log has the suffix .log.
file_of() { echo "$results/${1//\//-}"; }

has_passed() { grep -qs '^passed ' "$(file_of "$1")"; }

is_among() { [[ " ${*:2} " == *" $1 "* ]]; }

run_stage() {
  local name=$1 command=$2 began=$SECONDS verdict=passed file commit
  file=$(file_of "$name")
  commit=$(git describe --always --dirty --exclude '*' 2>/dev/null)
  rm -f "$file" # an interrupted stage has no result
  printf '\n== %s\n' "$name"
  (eval "$command") </dev/null 2>&1 | tee "$file.log" || verdict=FAILED
  echo "$verdict $((SECONDS - began)) $commit" >"$file"
  echo "== $name $verdict"
}

# explain NAME prints why a stage has failed: the summary of testreport, or else the end of the log.
explain() {
  local log
  log=$(file_of "$1").log
  printf '\n%s failed. To repeat: %s %s (log: %s)\n' "$1" "$script" "$1" "$log"
  sed -nE '/^(Failed tests|Skipped, because this machine lacks something):$/,$p' "$log" | grep -a . || tail -n 25 "$log" | cut -c1-300
}

# summarize NAME... prints the last lines of a run, and succeeds only if all these stages have passed.
summarize() {
  local name verdict seconds commit failed=()
  printf '\n== summary\n'
  for name in "$@"; do
    read -r verdict seconds commit <"$(file_of "$name")" || verdict=FAILED seconds=0 commit=
    printf '%-34s %s %5d s  %s\n' "$name" "$verdict" "$seconds" "$commit"
    [ "$verdict" = passed ] || failed+=("$name")
  done
  df -Pk . | awk 'NR == 2 { printf "Free disk space: %.1f GiB\n", $4 / 1048576 }'
  if [ ${#failed[@]} = 0 ]; then
    echo "$script passed in $SECONDS s, with $# of its ${#names[@]} stages."
    return
  fi
  for name in "${failed[@]}"; do explain "$name"; done
  printf '\n%s FAILED in %d s: %s\n' "$script" "$SECONDS" "${failed[*]}"
  return 1
}

# run_stages [--list | --resume | NAME...]
run_stages() {
  local i name resume=false wanted=("${names[@]}") reported=()
  set +e -o pipefail
  trap 'exit 130' INT
  export CI=true # a test that lacks a dependency fails
  case "$*" in
    '') rm -rf "$results" ;;
    --list) printf '%s\n' "${names[@]}" && return ;;
    --resume) resume=true ;;
    *) wanted=("${names[0]}" "$@") ;;
  esac
  for name in "${wanted[@]}"; do
    if ! is_among "$name" "${names[@]}"; then
      printf '%s has no stage %s.\nUsage: %s [--list | --resume | STAGE...]\n' "$script" "$name" "$script" >&2
      return 2
    fi
  done
  mkdir -p "$results" || return
  for i in "${!names[@]}"; do
    name=${names[i]}
    is_among "$name" "${wanted[@]}" || continue
    reported+=("$name")
    if $resume && [ "$i" != 0 ] && has_passed "$name"; then continue; fi
    run_stage "$name" "${commands[i]}"
  done
  summarize "${reported[@]}"
}
