#!/usr/bin/env bash
# Writes single.tar.gz and answers.txt into this folder.
# Usage: make.sh BINARY, where BINARY is fasti as built from commit 6a7cffdd. It needs psql.
set -euo pipefail
fasti=$(realpath "$1")
here=$(dirname "$(realpath "$0")")
work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$work"' EXIT
cd "$work"
sql() { psql -h 127.83.13.1 -p 21098 -U fasti -XAtq -v ON_ERROR_STOP=1 "$@"; }

"$fasti" start --data single --sql 127.83.13.1:21098 --http '' --rpc 127.83.13.1:21099 --cache 16MiB >out 2>log &
until grep -qs ready out; do sleep 0.1; done
sql -f "$here/data.sql" >/dev/null
sql -f "$here/queries.sql" >"$here/answers.txt"
kill $!
wait

# Leave out what only reserves disk space or is created again, and the cluster's secret.
find single \( -name BALLAST -o -name '*.tmp' -o -name 'tls.*' \) -delete
sed -i 's/"secret":"[^"]*"/"secret":""/' single/NODE
for file in $(find single -name '*-*.wal' -o -name db); do
	cmp -s <(tail -c +$((1024 * 1024 + 1)) "$file" | tr -d '\0') /dev/null # only zeros are cut off
	truncate -s 1M "$file"
done
tar --sort=name --owner=0 --group=0 --numeric-owner --mtime=@0 -c single | gzip -9n >"$here/single.tar.gz"
