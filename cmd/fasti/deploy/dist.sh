#!/usr/bin/env bash
# Builds the archives and Debian packages of a release, and their checksums. Run it from the
# repository's root, as make dist does.
#
#   dist.sh DIRECTORY OS/ARCH...
#
# COMMIT overrides the commit that fasti version prints. FASTI_BINARY names a binary for this
# machine to use instead of building one.
set -euo pipefail
[ $# -ge 2 ] || { echo "usage: $0 DIRECTORY OS/ARCH..." >&2; exit 2; }
out=$1
shift
here=$(dirname "$0")
go=${GO:-go}
host=$("$go" env GOHOSTOS)/$("$go" env GOHOSTARCH)
commit=${COMMIT:-$(git describe --always --dirty --abbrev=12 --exclude='*' 2>/dev/null || echo unknown)}
umask 022
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$out" "$work/completions" "$work/out"

# build OS/ARCH FILE compiles a static binary.
build() {
	CGO_ENABLED=0 GOOS=${1%/*} GOARCH=${1#*/} "$go" build -trimpath -ldflags "-s -w -X main.commit=$commit" -o "$2" ./cmd/fasti
}

# Only a binary for this machine can print the version and the completion scripts.
native=${FASTI_BINARY:-$work/native}
[ -n "${FASTI_BINARY:-}" ] || build "$host" "$native"
version=$("$native" version | cut -d' ' -f2)
for shell in bash zsh fish; do
	"$native" completion $shell >"$work/completions/fasti.$shell"
done
# The commit's time is part of a package's version, so that apt sees a later commit as an upgrade.
time=$(TZ=UTC git log -1 --format=%cd --date=format-local:%Y%m%d%H%M%S 2>/dev/null || date -u +%Y%m%d%H%M%S)

for platform in "$@"; do
	os=${platform%/*} arch=${platform#*/}
	name=fasti-$version-$os-$arch
	echo "building $name"
	mkdir "$work/$name"
	if [ "$platform" = "$host" ]; then
		install -m 755 "$native" "$work/$name/fasti"
	else
		build "$platform" "$work/$name/fasti"
	fi
	cp -R LICENSE README.md docs "$here/fasti.yaml" "$work/completions" "$work/$name"
	# If root unpacks the archive, the files must not belong to whoever has the builder's user ID.
	tar -C "$work" --owner=0 --group=0 --numeric-owner -cf - "$name" | gzip -n "-${COMPRESSION:-6}" >"$work/out/$name.tar.gz"
	if [ "$os" != linux ]; then
		continue
	elif command -v dpkg-deb >/dev/null; then
		bash "$here/debian/build.sh" "$work/$name" "$version+$time" "$arch" "$work/out"
	else
		echo "dpkg-deb is not installed, so there is no Debian package for $arch" >&2
	fi
done

checksum=(sha256sum)
command -v sha256sum >/dev/null || checksum=(shasum -a 256)
(cd "$work/out" && "${checksum[@]}" fasti* >SHA256SUMS)
mv "$work"/out/* "$out"
cat "$out/SHA256SUMS"
