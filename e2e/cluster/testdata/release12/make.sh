#!/usr/bin/env bash
# Writes the archives and answers.txt of this folder, with the data of release10 and more.
# Usage: make.sh BINARY, where BINARY is fasti as built from commit 169bd909.
net=${net:-127.83.14} ports=${ports:-2199}

# finish waits until the old slices have merged and a shard has closed, and then drops a part of a merged shard.
finish() {
	until [ "$(sql -c 'VACUUM merged, closed' -c "SELECT count(*) < 9 FROM fasti.shards WHERE table_name = 'merged'")" = t ] &&
		grep -q 'closed full shards' ${1/cluster/node?}.log; do
		sleep 0.5
	done
	sql -c "SELECT drop_chunks('merged', timestamp '2024-02-01 03:00')" -c "UPDATE closed SET id = -id WHERE id = 1" >/dev/null
}
source "$(dirname "$0")/../release10/make.sh"
