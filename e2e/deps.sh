#!/usr/bin/env bash
# Installs what make test-all needs besides Go, when it is missing: PostgreSQL 18 as the oracle, PostgreSQL 15
# with its psql and pg_dump, Python's drivers and frameworks, postgres_exporter, Node.js and Chromium for the
# web console, and a C compiler for the race detector. It needs Debian or Ubuntu, and micromamba.
# With the argument "qemu", it installs only the emulator of make test-arm64.
set -euo pipefail
want=()
sudo=(); [ "$(id -u)" = 0 ] || sudo=(sudo)
# apt_install updates the lists of packages, and installs those in want.
apt_install() {
  command -v apt-get >/dev/null || { echo "please install: ${want[*]}" >&2; exit 1; }
  echo "Installing with apt-get, as root: ${want[*]}"
  export DEBIAN_FRONTEND=noninteractive
  "${sudo[@]}" apt-get update -q
  "${sudo[@]}" apt-get install -q -y --no-install-recommends "${want[@]}"
}
# conda_install installs packages of conda-forge, which are newer than Debian's, into a new folder.
conda_install() {
  command -v micromamba >/dev/null || { echo "please install micromamba, which installs: ${*:2}" >&2; exit 1; }
  echo "Installing into $1: ${*:2}"
  micromamba create -q -y -p "$1" -c conda-forge "${@:2}"
}
if [ "${1-}" = qemu ]; then
  command -v qemu-aarch64-static >/dev/null || { want+=(qemu-user-static); apt_install; }
  exit 0
fi
bin=$(cd "$(dirname "$0")/.." && pwd)/bin
tools=$bin/tools
mkdir -p "$bin"
# The S3 server of e2e/backup. Debian's rclone is too old to have "serve s3".
[ -x "$tools/bin/rclone" ] || [[ $(rclone serve s3 --help 2>/dev/null) == *--auth-key* ]] || conda_install "$tools" rclone
# DuckDB reads the archives of e2e/backup.
[ -x "$tools-duckdb/bin/duckdb" ] || command -v duckdb >/dev/null || conda_install "$tools-duckdb" duckdb-cli
if [ ! -x "$bin/postgres18/bin/postgres" ]; then
  # Tests that run as root start PostgreSQL as another user, who may have no access to the repository.
  if [ "$(id -u)" = 0 ] && ! setpriv --reuid 65534 --regid 65534 --clear-groups test -x "$bin"; then
    [ -x /opt/fasti-postgres18/bin/postgres ] || conda_install /opt/fasti-postgres18 postgresql=18
    ln -sfn /opt/fasti-postgres18 "$bin/postgres18"
  else
    conda_install "$bin/postgres18" postgresql=18
  fi
fi
[ -x "$tools-python/bin/python" ] ||
  conda_install "$tools-python" python 'django>=6' 'sqlalchemy>=2.1' alembic psycopg psycopg2 asyncpg pyflakes
# The Makefile has this folder at the end of its PATH.
command -v npm >/dev/null || [ -x "$tools-node/bin/npm" ] || conda_install "$tools-node" 'nodejs>=26'
if [ ! -x "$tools-postgres_exporter/bin/postgres_exporter" ]; then
  echo "Installing into $tools-postgres_exporter: postgres_exporter"
  GOBIN=$tools-postgres_exporter/bin CGO_ENABLED=0 go install github.com/prometheus-community/postgres_exporter/cmd/postgres_exporter@v0.19.0
fi
command -v psql >/dev/null || want+=(postgresql-client)
[ -x /usr/lib/postgresql/15/bin/postgres ] || want+=(postgresql-15)
command -v "${CHROMIUM:-chromium}" >/dev/null || want+=(chromium)
command -v gcc >/dev/null || want+=(gcc libc6-dev)
# The sandboxes of e2e/install.
command -v ip >/dev/null || [ -x /usr/sbin/ip ] || want+=(iproute2)
command -v curl >/dev/null || want+=(curl)
command -v openssl >/dev/null || want+=(openssl)
command -v adduser >/dev/null || [ -x /usr/sbin/adduser ] || want+=(adduser)
[ ${#want[@]} -eq 0 ] || apt_install
