#!/usr/bin/env bash
# Installs what make test-all needs besides Go, when it is missing: psql, PostgreSQL 15
# as the oracle, Python drivers and Django, postgres_exporter, Node.js and Chromium for the web console,
# and a C compiler for the race detector (Debian or Ubuntu).
# With the argument "qemu", it installs only the emulator of make test-arm64.
set -euo pipefail
want=()
unpack=()
sudo=(); [ "$(id -u)" = 0 ] || sudo=(sudo)
# apt_install updates the lists of packages, and installs those in want.
apt_install() {
  command -v apt-get >/dev/null || { echo "please install: ${want[*]} ${unpack[*]}" >&2; exit 1; }
  echo "Installing with apt-get, as root: ${want[*]} ${unpack[*]}"
  export DEBIAN_FRONTEND=noninteractive
  "${sudo[@]}" apt-get update -q
  [ ${#want[@]} -eq 0 ] || "${sudo[@]}" apt-get install -q -y --no-install-recommends "${want[@]}"
}
if [ "${1-}" = qemu ]; then
  command -v qemu-aarch64-static >/dev/null || { want+=(qemu-user-static); apt_install; }
  exit 0
fi
# The S3 server of e2e/backup. Debian's rclone is too old to have "serve s3".
tools=$(cd "$(dirname "$0")/.." && pwd)/bin/tools
if [ ! -x "$tools/bin/rclone" ] && [[ $(rclone serve s3 --help 2>/dev/null) != *--auth-key* ]]; then
  echo "Installing rclone into $tools."
  if command -v micromamba >/dev/null; then
    micromamba create -q -y -p "$tools" -c conda-forge rclone
  else
    GOBIN=$tools/bin go install github.com/rclone/rclone@v1.76.1
  fi
fi
# DuckDB reads the archives of e2e/backup. Debian 12 lacks it.
if [ ! -x "$tools-duckdb/bin/duckdb" ] && ! command -v duckdb >/dev/null; then
  if command -v micromamba >/dev/null; then
    echo "Installing DuckDB into $tools-duckdb."
    micromamba create -q -y -p "$tools-duckdb" -c conda-forge duckdb-cli
  else
    echo "please install DuckDB's command, or micromamba: the tests of archives need it" >&2
  fi
fi
# The oracle of e2e/histories, a second subscriber for e2e/feeds and a second source for e2e/migrate, which
# skip it if it is missing. Debian 12 has only PostgreSQL 15.
postgres18=$(dirname "$tools")/postgres18
if [ ! -x "$postgres18/bin/postgres" ] && command -v micromamba >/dev/null; then
  echo "Installing PostgreSQL 18 into $postgres18."
  micromamba create -q -y -p "$postgres18" -c conda-forge postgresql=18
fi
# Debian's Node.js is too old. The Makefile has this folder at the end of its PATH.
if ! command -v npm >/dev/null && [ ! -x "$tools-node/bin/npm" ]; then
  command -v micromamba >/dev/null || { echo "please install Node.js 26 or later, or micromamba" >&2; exit 1; }
  echo "Installing Node.js into $tools-node."
  micromamba create -q -y -p "$tools-node" -c conda-forge 'nodejs>=26'
fi
command -v psql >/dev/null || want+=(postgresql-client)
[ -x /usr/lib/postgresql/15/bin/postgres ] || want+=(postgresql-15)
/usr/bin/python3 -c 'import asyncpg' 2>/dev/null || want+=(python3-asyncpg)
/usr/bin/python3 -c 'import psycopg' 2>/dev/null || want+=(python3-psycopg)
/usr/bin/python3 -c 'import django, psycopg2, pyflakes' 2>/dev/null || want+=(python3-django python3-psycopg2 python3-pyflakes)
command -v "${CHROMIUM:-chromium}" >/dev/null || want+=(chromium)
command -v gcc >/dev/null || want+=(gcc libc6-dev)
# The sandboxes of e2e/install.
command -v ip >/dev/null || [ -x /usr/sbin/ip ] || want+=(iproute2)
command -v curl >/dev/null || want+=(curl)
command -v openssl >/dev/null || want+=(openssl)
command -v adduser >/dev/null || [ -x /usr/sbin/adduser ] || want+=(adduser)
# These packages would start a service, so only their programs are installed.
command -v prometheus-postgres-exporter >/dev/null || unpack+=(prometheus-postgres-exporter)
[ $((${#want[@]} + ${#unpack[@]})) -eq 0 ] && exit 0
apt_install
for package in "${unpack[@]}"; do
  dir=$(mktemp -d)
  (cd "$dir" && apt-get download -q "$package" && dpkg-deb -x ./*.deb root)
  "${sudo[@]}" install "$dir/root/usr/bin/$package" /usr/local/bin/
  rm -r "$dir"
done
