#!/usr/bin/env bash
# Prints the path of a binary of the previous release: the last commit in tests/compat/testdata/releases.txt.
# Builds it from the git history with that release's PGO profile, and caches it per Go version in the git directory.
set -euo pipefail
cd "$(dirname "$0")/.."
go=${GO:-go}
release=$(awk 'NF && !/^#/ { last = $1 } END { print last }' tests/compat/testdata/releases.txt)
if ! git cat-file -e "$release^{commit}" 2>/dev/null; then
  echo "release $release is not in the git history: run git fetch --unshallow, or set PREVIOUS to a binary or to none" >&2
  exit 1
fi
binary=$(realpath "$(git rev-parse --git-common-dir)")/bench/evald-$release-$("$go" env GOVERSION)
if [ ! -x "$binary" ]; then
  echo "building release $release" >&2
  tmp=$(mktemp -d)
  trap 'rm -rf "$tmp" "$binary.$$"' EXIT
  git archive "$release" | tar -x -C "$tmp"
  CGO_ENABLED=0 "$go" build -C "$tmp" -trimpath -buildvcs=false -pgo=default.pgo -o "$binary.$$" .
  mv "$binary.$$" "$binary"
fi
echo "$binary"
