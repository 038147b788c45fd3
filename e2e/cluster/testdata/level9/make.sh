#!/usr/bin/env bash
# Writes cluster.tar.gz and answers.txt into this folder.
# Usage: make.sh BINARY, where BINARY is fasti as built from commit 062adb80. It needs psql.
set -euo pipefail
fasti=$(realpath "$1")
here=$(dirname "$(realpath "$0")")
work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$work"' EXIT
cd "$work"

# start N [FLAGS]: the addresses are stored in the metadata, so the test uses the same ones.
start() {
	"$fasti" start --data "node$1" --sql "127.83.9.$1:23998" --http '' --rpc "127.83.9.$1:23999" --cache 16MiB "${@:2}" >"$1.out" 2>"$1.log" &
	until grep -qs ready "$1.out"; do sleep 0.1; done
}
sql() { psql -h 127.83.9.1 -p 23998 -U fasti -XAtq -v ON_ERROR_STOP=1 "$@"; }
await() { until [ "$(sql -c "SELECT $1")" = t ]; do sleep 0.5; done; }

start 1
for n in 2 3 4 5; do
	start "$n" --join 127.83.9.1:23999 --token "$("$fasti" token --data node1)"
	pids[n]=$!
done
await "count(*) = 5 FROM fasti.nodes WHERE metadata = 'voter'"
sleep 20 # lets the balancer add replicas and spread the leaders
sql -f "$here/data.sql" >/dev/null
sleep 3

# Two nodes are lost, so the others have bans, and groups that were restarted from one replica.
kill -9 "${pids[4]}" "${pids[5]}"
sleep 20
"$fasti" node recover --dsn 'host=127.83.9.1 port=23998 user=fasti' --yes 4 5
await "count(*) = 3 FROM fasti.nodes WHERE metadata = 'voter'"
await "sum(replicas) = 0 FROM fasti.nodes WHERE state = 'dead'"
await "NOT bool_or(under_replicated) FROM fasti.groups"
sql -f "$here/queries.sql" >"$here/answers.txt"
sleep 35 # lets the stores flush
rm -r node4 node5
kill -9 $(jobs -pr)
wait

# Leave out what only reserves disk space or is made anew.
find node? \( -name BALLAST -o -name '*.tmp' -o -name 'tls.*' \) -delete
for file in $(find node? -name '*-*.wal' -o -name db); do
	cmp -s <(tail -c +$((1024 * 1024 + 1)) "$file" | tr -d '\0') /dev/null # only zeros are cut off
	truncate -s 1M "$file"
done
tar --sort=name --owner=0 --group=0 --numeric-owner --mtime=@0 -c node? | gzip -9n >"$here/cluster.tar.gz"
