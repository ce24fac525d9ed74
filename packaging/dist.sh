#!/usr/bin/env bash
# Builds a release in dist/: an archive for each system, the Debian packages, and the checksums of all. The same commit
# gives the same bytes. PLATFORMS chooses among the systems.
set -euo pipefail
cd "$(dirname "$0")/.."
export CGO_ENABLED=0 SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)} TZ=UTC LC_ALL=C
number=$(sed -n 's/^const Release = "\(.*\)"/\1/p' internal/base/version/version.go)
# A tag v1.2.3 makes the version 1.2.3. Other commits sort by their time: 1.2.3-dev.20270131120000.5f0c1e2 comes before the tag,
# 1.2.3+20270301120000.c0ffee1 after it.
commit=$(git rev-parse --short=7 HEAD)
moment=$(date -u -d "@$SOURCE_DATE_EPOCH" +%Y%m%d%H%M%S).$commit
if [ -n "${VERSION:-}" ]; then version=${VERSION#v}
elif tag=$(git describe --exact-match --tags --match 'v[0-9]*' 2>/dev/null); then version=${tag#v}
elif git merge-base --is-ancestor "v$number" HEAD 2>/dev/null; then version=$number+$moment
else version=$number-dev.$moment; fi
mkdir -p dist
rm -f dist/evald-*-*-*.tar.gz dist/evald_*.deb dist/SHA256SUMS # not the output of `make packages`
work=$(mktemp -d) && trap 'rm -rf "$work"' EXIT

build() { # GOOS GOARCH FILE
  local package=github.com/evald/evald/internal/base/version
  GOOS=$1 GOARCH=$2 go build -trimpath -buildvcs=false -ldflags "-s -w -X $package.Number=$version -X $package.commit=$commit" -o "$3" .
}
archive() { # FILE FOLDER: a tar whose bytes depend on nothing but the files
  tar --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner -C "$(dirname "$2")" -c "$(basename "$2")" | gzip -9n >"$1"
}
debian() { # GOARCH BINARY
  local root=$work/deb-$1
  install -D "$2" "$root/usr/bin/evald"
  install -Dm644 packaging/evald.service "$root/usr/lib/systemd/system/evald.service"
  install -Dm640 packaging/evald.conf "$root/etc/evald/evald.conf"
  install -Dm644 "$work/share/evald.1" "$root/usr/share/man/man1/evald.1"
  install -Dm644 "$work/share/evald.bash" "$root/usr/share/bash-completion/completions/evald"
  install -Dm644 "$work/share/evald.zsh" "$root/usr/share/zsh/vendor-completions/_evald"
  install -Dm644 "$work/share/evald.fish" "$root/usr/share/fish/vendor_completions.d/evald.fish"
  install -Dm644 LICENSE "$root/usr/share/doc/evald/copyright"
  install -Dm644 CHANGELOG.md "$root/usr/share/doc/evald/changelog"
  gzip -9n "$root/usr/share/man/man1/evald.1" "$root/usr/share/doc/evald/changelog"
  install -d "$root/DEBIAN"
  install packaging/postinst packaging/prerm packaging/postrm "$root/DEBIAN/"
  echo /etc/evald/evald.conf >"$root/DEBIAN/conffiles"
  cat >"$root/DEBIAN/control" <<CONTROL
Package: evald
Version: ${version/-/\~}
Architecture: $1
Maintainer: the maintainers of evald <evald@localhost>
Section: database
Priority: optional
Depends: passwd
Installed-Size: $(du -sk "$root" | cut -f1)
Description: Redis-compatible server for running Lua scripts
 It runs Redis scripts and functions, with rollback, preemption, durable
 writes and Raft replication.
CONTROL
  find "$root" -newermt "@$SOURCE_DATE_EPOCH" -exec touch -hd "@$SOURCE_DATE_EPOCH" {} +
  dpkg-deb --root-owner-group --build "$root" dist >/dev/null
}

build "$(go env GOHOSTOS)" "$(go env GOHOSTARCH)" "$work/evald"
mkdir "$work/share"
"$work/evald" manual >"$work/share/evald.1"
for shell in bash zsh fish; do "$work/evald" completion $shell >"$work/share/evald.$shell"; done
for platform in ${PLATFORMS:-linux/amd64 linux/arm64 darwin/arm64}; do
  os=${platform%/*} arch=${platform#*/}
  folder=$work/evald-$version-$os-$arch
  mkdir "$folder"
  build "$os" "$arch" "$folder/evald"
  cp -r "$work/share" README.md LICENSE CHANGELOG.md docs packaging "$folder/"
  archive "dist/$(basename "$folder").tar.gz" "$folder"
  if [ "$os" = linux ] && command -v dpkg-deb >/dev/null; then debian "$arch" "$folder/evald"; fi
done
(cd dist && sha256sum -- * >SHA256SUMS && cat SHA256SUMS)
