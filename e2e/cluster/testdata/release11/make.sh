#!/usr/bin/env bash
# Writes the archives and answers.txt of this folder, with the data of release10 and more.
# Usage: make.sh BINARY, where BINARY is fasti as built from commit 23a4e031.
net=127.83.12 ports=2299

# finish stores a native histogram. In the cluster, it then rewrites a table until a follower only appends.
finish() {
	post prometheus/api/v1/otlp/v1/metrics -H 'Content-Type: application/json' --data-binary '{"resourceMetrics": [{"scopeMetrics": [{"metrics":
		[{"name": "wait", "exponentialHistogram": {"aggregationTemporality": 2,
		"dataPoints": [{"timeUnixNano": "1700000000000000000", "count": 6, "positive": {"bucketCounts": [2, 4]}}]}}]}]}]}'
	[ "$1" = cluster ] || return 0
	until curl -fsS --noproxy '*' "http://$net.[1-3]:${ports}7/metrics" | grep '^fasti_append_only_bytes [1-9]'; do
		for _ in $(seq 20); do echo 'UPDATE busy SET n = -n;'; done | sql
	done
}
source "$(dirname "$0")/../release10/make.sh"
