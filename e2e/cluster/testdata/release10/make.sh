#!/usr/bin/env bash
# Writes single.tar.gz, cluster.tar.gz, backups.tar.gz and answers.txt into this folder.
# Usage: make.sh BINARY, where BINARY is fasti as built from commit b78e1b5f. It needs psql and curl.
set -euo pipefail
fasti=$(realpath "$1")
# The script of a later release sources this one. It sets these variables, and defines a last step for the node and the cluster.
here=$(dirname "$(realpath "$0")") net=${net:-127.83.11} ports=${ports:-2499}
declare -F finish >/dev/null || finish() { :; }
work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$work"' EXIT
cd "$work"
export PGPORT=${ports}8 PGUSER=fasti PGDATABASE=fasti PGHOST

# start N DIRECTORY [FLAGS]: the addresses are stored in the metadata, so the test uses the same ones.
start() {
	"$fasti" start --data "$2" --sql "$net.$1:${ports}8" --http "$net.$1:${ports}7" --rpc "$net.$1:${ports}9" --cache 16MiB "${@:3}" >out 2>"$2.log" &
	until grep -qs ready out; do sleep 0.1; done
	rm out
}
sql() { psql -XAtq -v ON_ERROR_STOP=1 "$@"; }
await() { until [ "$(sql -c "SELECT $1")" = t ]; do sleep 0.5; done; }
post() { curl -fsS --noproxy '*' -o /dev/null "http://$PGHOST:${ports}7/$1" "${@:2}"; }

load() {
	sql -f "$here/data.sql" >/dev/null
	post 'write?precision=s' --data-binary 'line,host=a usage=0.5,procs=12i 1700000000'
	post prometheus/api/v1/otlp/v1/metrics -H 'Content-Type: application/json' --data-binary '{"resourceMetrics": [{"scopeMetrics": [{"metrics":
		[{"name": "heat", "gauge": {"dataPoints": [{"timeUnixNano": "1700000000000000000", "asDouble": 21.5}]}}]}]}]}'
	await "to_regclass('metrics.heat') IS NOT NULL"
}

# The single node is stopped once, which flushes its store. Its later changes are only in the logs.
PGHOST=$net.9
start 9 single
load
"$fasti" backup --to backups/single
kill $!
wait
start 9 single
sql -f "$here/changes.sql"
finish single
"$fasti" backup --to backups/single # reuses files of the first backup
sql -f "$here/queries.sql" >"$here/answers.txt"
kill -9 $!
wait

# One node of the cluster is stopped in good order, and the others are killed.
PGHOST=$net.1
start 1 node1
for n in 2 3; do start "$n" "node$n" --join $net.1:${ports}9 --token "$("$fasti" token --data node1)"; done
await "count(*) = 3 AND min(groups_led) > 0 FROM fasti.nodes WHERE metadata = 'voter'"
await "NOT bool_or(under_replicated) FROM fasti.groups"
load
sql -f "$here/changes.sql"
finish cluster
"$fasti" backup --to backups/cluster
sql -f "$here/queries.sql" | diff - "$here/answers.txt"
kill $!
wait $!
kill -9 $(jobs -pr)
wait

# Leave out what only reserves disk space or is made anew. The test puts a new secret into each NODE file.
find single node? \( -name BALLAST -o -name '*.tmp' -o -name 'tls.*' \) -delete
sed -i 's/"secret":"[^"]*"/"secret":""/' {single,node?}/NODE
for file in $(find single node? -name '*-*.wal' -o -name db); do
	cmp -s <(tail -c +$((1024 * 1024 + 1)) "$file" | tr -d '\0') /dev/null # only zeros are cut off
	truncate -s 1M "$file"
done
pack() { tar --sort=name --owner=0 --group=0 --numeric-owner --mtime=@0 -c "${@:2}" | gzip -9n >"$here/$1.tar.gz"; }
pack single single
pack cluster node?
pack backups backups
