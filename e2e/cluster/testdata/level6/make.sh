#!/usr/bin/env bash
# Writes single.tar.gz, cluster.tar.gz and answers.txt into this folder.
# Usage: make.sh BINARY, where BINARY is fasti as built from commit 79098305. It needs psql.
set -euo pipefail
fasti=$(realpath "$1")
here=$(dirname "$(realpath "$0")")
work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$work"' EXIT
cd "$work"

# start NAME N [FLAGS]: the addresses are stored in the metadata, so the test uses the same ones.
start() {
	"$fasti" start --data "$1" --sql "127.83.6.$2:21098" --http '' --rpc "127.83.6.$2:21099" --cache 16MiB "${@:3}" >"$1.out" 2>"$1.log" &
	until grep -qs ready "$1.out"; do sleep 0.1; done
}
sql() { psql -h 127.83.6.1 -p 21098 -U fasti -XAtq -v ON_ERROR_STOP=1 "$@"; }

# pack ARCHIVE DIRECTORY...: kills the nodes and leaves out what only reserves disk space or is made anew.
pack() {
	kill -9 $(jobs -p)
	wait
	find "${@:2}" \( -name BALLAST -o -name '*.tmp' -o -name 'tls.*' \) -delete
	for file in $(find "${@:2}" -name '*.wal' -o -name db); do
		cmp -s <(tail -c +$((1024 * 1024 + 1)) "$file" | tr -d '\0') /dev/null # only zeros are cut off
		truncate -s 1M "$file"
	done
	tar --sort=name --owner=0 --group=0 --numeric-owner --mtime=@0 -c "${@:2}" | gzip -9n >"$here/$1"
}

start single 1
sql -f "$here/data.sql" >/dev/null
sql -f "$here/queries.sql" >"$here/answers.txt"
pack single.tar.gz single

start node1 1
for n in 2 3; do start "node$n" "$n" --join 127.83.6.1:21099 --token "$("$fasti" token --data node1)"; done
until [ "$(sql -c "SELECT count(*) FROM fasti.nodes WHERE metadata = 'voter'")" = 3 ]; do sleep 0.5; done
sleep 20 # lets the balancer add replicas and spread the leaders
sql -f "$here/data.sql" >/dev/null
sql -f "$here/queries.sql" | cmp - "$here/answers.txt"
pack cluster.tar.gz node1 node2 node3
