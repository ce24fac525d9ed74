#!/usr/bin/env bash
# Builds a release in dist/ for `make dist`. The same commit, Go version and tools give the same bytes. It uploads nothing.
# PLATFORMS chooses the systems, VERSION overrides the version, and PGO=off makes a quicker build with any Go, not for publishing.
set -euo pipefail
cd "$(dirname "$0")/.."
umask 022
tools=$PWD/.release/tools/bin work=.release/work
out=$work/out files=$work/files
read -ra platforms <<<"${PLATFORMS:-linux/amd64 linux/arm64 darwin/arm64}"
set -a
# shellcheck source=packaging/publisher.env
. packaging/publisher.env
export CGO_ENABLED=0 TZ=UTC LC_ALL=C
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)}
CREATED=$("$tools/jq" -nr "$SOURCE_DATE_EPOCH | todate")
COMMIT=$(git rev-parse --short=7 HEAD)
PGO=${PGO:-default.pgo}
if [ "$PGO" != off ]; then
  unset GOFLAGS # a developer's flags would change the binary
  packaging/check-go.sh "$(go env GOVERSION)"
fi

# A tag v1.2.3 makes the version 1.2.3. Other commits sort by their time: 1.2.3-dev.20270131120000.g5f0c1e2 comes before the tag,
# 1.2.3+20270301120000.gc0ffee1 after it. The g keeps a commit such as 0123456 valid in a semantic version.
number=$(sed -n 's/^const Release = "\(.*\)"/\1/p' internal/version/version.go)
moment=${CREATED//[^0-9]/}.g$COMMIT
if [ -n "${VERSION:-}" ]; then VERSION=${VERSION#v}
elif tag=$(git describe --exact-match --tags --match 'v[0-9]*' 2>/dev/null); then VERSION=${tag#v}
elif git merge-base --is-ancestor "v$number" HEAD 2>/dev/null; then VERSION=$number+$moment
else VERSION=$number-dev.$moment; fi
IMAGE_TAG=${VERSION/+/_}
package=github.com/evald/evald/internal/version
LINK_FLAGS="-s -w -X $package.Number=$VERSION -X $package.commit=$COMMIT"
set +a

# stage collects the files that accompany the binary.
stage() {
  mkdir -p "$out" "$files/share"
  go run -pgo=off ./tests/testutil/notices "${platforms[@]}" >"$files/THIRD_PARTY_NOTICES"
  cp -R README.md LICENSE NOTICE CHANGELOG.md SECURITY.md CONTRIBUTING.md docs packaging "$files/"
  # The manual links to these.
  git ls-files -z examples scripts/recipes 'clients/*/README.md' scripting/lua/README.md | xargs -0 cp --parents -t "$files"
  go build -trimpath -buildvcs=false -pgo="$PGO" -ldflags "$LINK_FLAGS" -o "$work/evald" .
  "$work/evald" manual >"$files/share/evald.1"
  for shell in bash zsh fish; do "$work/evald" completion $shell >"$files/share/evald.$shell"; done
  chmod -R u=rwX,go=rX "$files"
  gzip -9n <"$files/share/evald.1" >"$work/evald.1.gz"
  gzip -9n <CHANGELOG.md >"$work/changelog.gz"
  # Minimal Debian systems keep only this file of a package's documentation.
  { cat LICENSE; echo; cat NOTICE; echo; cat "$files/THIRD_PARTY_NOTICES"; } >"$work/copyright"
}

# binaries builds the binaries, the archives and the Debian packages.
binaries() {
  local skip=()
  [[ ${platforms[*]} = *linux/* ]] || skip=(--skip=nfpm)
  TARGETS="${platforms[*]//\//_}" "$tools/yq" '.builds[0].targets = (strenv(TARGETS) | split(" "))' packaging/goreleaser.yaml \
    >"$work/goreleaser.yaml"
  "$tools/goreleaser" release --snapshot --parallelism 1 --timeout 2h --config "$work/goreleaser.yaml" "${skip[@]}"
  find "$work/goreleaser" -maxdepth 1 \( -name '*.tar.gz' -o -name '*.deb' \) -exec mv {} "$out/" \;
}

binary() { # PLATFORM
  PLATFORM=$1 "$tools/jq" -er '.[] | select(.type == "Binary" and .goos + "/" + .goarch == env.PLATFORM).path' \
    "$work/goreleaser/artifacts.json"
}

# sbom lists the modules in a platform's binary as CycloneDX, without the random serial number and this machine's time and paths.
sbom() { # PLATFORM
  local file
  file=$(binary "$1")
  SYFT_CHECK_FOR_APP_UPDATE=false SYFT_FILE_METADATA_SELECTION=none SYFT_GOLANG_SEARCH_LOCAL_MOD_CACHE_LICENSES=true \
    SYFT_GOLANG_LOCAL_MOD_CACHE_DIR=$(go env GOMODCACHE) \
    "$tools/syft" scan -q "file:$file" --source-name evald --source-version "$VERSION" -o cyclonedx-json |
    "$tools/jq" 'del(.serialNumber) | .metadata.timestamp = env.CREATED
      | (.components[] | select(.name == "github.com/evald/evald")) += {version: env.VERSION, licenses: [{license: {id: "MIT"}}]}' >"$out/evald-$VERSION-${1/\//-}.cdx.json"
}

chart() {
  local chart=$work/chart
  cp -R "$files/packaging/chart" "$chart"
  cp LICENSE NOTICE "$chart/"
  "$tools/yq" -i '.image.repository = strenv(IMAGE_REPOSITORY)' "$chart/values.yaml"
  [ -z "$HOMEPAGE" ] || "$tools/yq" -i '.home = strenv(HOMEPAGE)' "$chart/Chart.yaml"
  [ -z "$MAINTAINER" ] ||
    "$tools/yq" -i '.maintainers = [strenv(MAINTAINER) | capture("(?P<name>.*) <(?P<email>.*)>")]' "$chart/Chart.yaml"
  find "$chart" -exec touch -d "$CREATED" {} +
  "$tools/helm" package "$chart" --version "$VERSION" --app-version "$IMAGE_TAG" --destination "$work" >/dev/null
  mv "$work/evald-$VERSION.tgz" "$out/evald-chart-$VERSION.tgz" # the npm package has Helm's file name
}

rm -rf "$work"
stage
binaries
images=()
for platform in "${platforms[@]}"; do
  sbom "$platform"
  [[ $platform != linux/* ]] || images+=("${platform#*/}=$(binary "$platform")")
done
[ ${#images[@]} = 0 ] || packaging/image.sh "$out/evald-$VERSION.oci.tar" "$files" "${images[@]}"
chart
mkdir -p dist
mv "$out"/* dist/
rm -rf "$work"
(cd dist && rm -f SHA256SUMS && sums=$(sha256sum -- *) && tee SHA256SUMS <<<"$sums")
