#!/usr/bin/env bash
# Writes single.tar.gz and answers.txt into FOLDER, by default this one. It needs psql.
# Usage: make.sh BINARY [FOLDER]. BINARY is fasti as built from commit 28cda3d2, or for ../level5 from 773e5444.
set -euo pipefail
fasti=$(realpath "$1")
here=$(realpath "${2:-$(dirname "$0")}")
work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$work"' EXIT
cd "$work"

# start NAME N [FLAGS] starts a node and waits until it is ready.
start() {
	"$fasti" start --data "$1" --sql "127.83.4.$2:5433" --http '' --rpc "127.83.4.$2:7433" --cache 16MiB "${@:3}" >"$1.out" 2>"$1.log" &
	until grep -qs ready "$1.out"; do sleep 0.1; done
}
sql() { psql -h 127.83.4.1 -p 5433 -U fasti -XAtq -v ON_ERROR_STOP=1 "$@"; }

# pack ARCHIVE DIRECTORY...: stops the nodes and leaves out what only reserves disk space or is made anew.
pack() {
	kill $(jobs -p)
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
