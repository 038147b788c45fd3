#!/usr/bin/env bash
# Writes single.tar.gz and answers.txt into this folder.
# Usage: make.sh BINARY, where BINARY is fasti as built from commit dcc04605. It needs psql.
set -euo pipefail
fasti=$(realpath "$1")
here=$(dirname "$(realpath "$0")")
work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$work"' EXIT
cd "$work"
sql() { psql -h 127.83.7.1 -p 21098 -U fasti -XAtq -v ON_ERROR_STOP=1 "$@"; }

# run FIRST SIGNAL: starts the node, writes the messages from FIRST on, and ends the node.
run() {
	"$fasti" start --data single --sql 127.83.7.1:21098 --http '' --rpc 127.83.7.1:21099 --cache 16MiB >"$1.out" 2>"$1.log" &
	until grep -qs ready "$1.out"; do sleep 0.1; done
	sql -v first="$1" -f "$here/data.sql"
	sql -f "$here/queries.sql" >"$here/answers.txt"
	kill "-$2" $!
	wait
}
run 1 TERM   # flushes the pages to the data store
run 151 KILL # leaves these commits in the log files only

# Leave out what only reserves disk space or is made anew.
find single \( -name BALLAST -o -name '*.tmp' -o -name 'tls.*' \) -delete
for file in $(find single -name '*-*.wal' -o -name db); do
	cmp -s <(tail -c +$((1024 * 1024 + 1)) "$file" | tr -d '\0') /dev/null # only zeros are cut off
	truncate -s 1M "$file"
done
tar --sort=name --owner=0 --group=0 --numeric-owner --mtime=@0 -c single | gzip -9n >"$here/single.tar.gz"
