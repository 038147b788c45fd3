#!/usr/bin/env bash
# Runs a command with FASTI_PG set to a temporary PostgreSQL 18, which has no TCP port. The server is
# set up as in fastitest.StartPostgres, which the packages outside e2e may not import.
set -euo pipefail
# The user postgres may have no access to the repository, so the link of e2e/deps.sh is resolved here.
bin=$(realpath "$(dirname "$0")/../bin/postgres18/bin")
dir=$(mktemp -d)
as=(env --chdir="$dir")
# PostgreSQL refuses to run as root.
if [ "$(id -u)" = 0 ]; then
  chown postgres "$dir"
  as+=(setpriv --reuid postgres --regid postgres --clear-groups)
fi
run() { "${as[@]}" "$bin/$1" -D data "${@:2}" >/dev/null; }
trap 'run pg_ctl stop --mode immediate || true; rm -rf "$dir"' EXIT
run initdb -U postgres -A trust -E UTF8 --locale=C.UTF-8 --lc-collate=C --no-sync
run pg_ctl start --log log -o "-k '$dir' -c listen_addresses= -c fsync=off -c timezone=UTC" || { cat "$dir/log" >&2; exit 1; }
FASTI_PG="host=$dir user=postgres dbname=postgres" "$@"
