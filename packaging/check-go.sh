#!/usr/bin/env bash
# Fails unless a release may be built with this Go version. Usage: check-go.sh go1.26.12
set -euo pipefail
# Earlier patch releases have vulnerabilities that evald can reach. Raise the patch when `make vulncheck` names a later one.
# Another minor release would need a minimum of its own.
minor=go1.26 patch=12
if [[ ! $1 =~ ^"$minor."([0-9]+)$ ]] || ((BASH_REMATCH[1] < patch)); then
  echo "A release needs $minor.$patch or a later $minor, but this is $1. Set GOTOOLCHAIN=$minor.$patch, or PGO=off for a test build." >&2
  exit 1
fi
