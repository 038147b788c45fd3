#!/usr/bin/env bash
# Builds a Debian package from the contents of a release archive. dist.sh calls it.
#
#   build.sh CONTENTS VERSION ARCH DIRECTORY
set -euo pipefail
[ $# -eq 4 ] || { echo "usage: $0 CONTENTS VERSION ARCH DIRECTORY" >&2; exit 2; }
contents=$1 version=$2 arch=$3 out=$4
here=$(dirname "$0")
umask 022
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
chmod 755 "$root"

install -D -m 755 "$contents/fasti" "$root/usr/bin/fasti"
install -D -m 644 "$contents/fasti.yaml" "$root/etc/fasti/fasti.yaml"
install -D -m 644 "$here/fasti.service" "$root/usr/lib/systemd/system/fasti.service"
install -D -m 644 "$contents/completions/fasti.bash" "$root/usr/share/bash-completion/completions/fasti"
install -D -m 644 "$contents/completions/fasti.zsh" "$root/usr/share/zsh/vendor-completions/_fasti"
install -D -m 644 "$contents/completions/fasti.fish" "$root/usr/share/fish/vendor_completions.d/fasti.fish"
install -D -m 644 "$contents/LICENSE" "$root/usr/share/doc/fasti/copyright"
cp -R "$contents/README.md" "$contents/docs" "$root/usr/share/doc/fasti"

size=$(du -sk "$root" | cut -f1)
mkdir "$root/DEBIAN"
install -m 755 "$here/postinst" "$here/prerm" "$here/postrm" "$root/DEBIAN"
echo /etc/fasti/fasti.yaml >"$root/DEBIAN/conffiles"
(cd "$root" && find usr -type f -exec md5sum {} + | sort -k 2 >DEBIAN/md5sums)
cat >"$root/DEBIAN/control" <<CONTROL
Package: fasti
Version: $version
Architecture: $arch
Maintainer: The Fasti project <fasti@fasti.invalid>
Installed-Size: $size
Depends: adduser, init-system-helpers
Recommends: ca-certificates, postgresql-client
Section: database
Priority: optional
Description: distributed SQL time-series store
 Fasti stores metrics, events and queues in time slices, with ACID
 transactions. It speaks the PostgreSQL protocol, and runs as one node or as a
 replicated cluster.
CONTROL
# Every release of dpkg reads gzip, which is not true of the default of each dpkg-deb.
dpkg-deb --root-owner-group -Zgzip "-z${COMPRESSION:-6}" --build "$root" "$out/fasti_${version}_$arch.deb" >/dev/null
