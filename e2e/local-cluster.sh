#!/usr/bin/env bash
# Runs a cluster of five nodes on this machine until Ctrl-C. make cluster calls it.
# Usage: local-cluster.sh BINARY DIRECTORY
# Node n listens for SQL on SQL_PORT + n - 1, and likewise on HTTP_PORT and RPC_PORT. The data and
# the logs stay in DIRECTORY, and the next run continues with them.
set -euo pipefail
fasti=$1 dir=$2 nodes=5
: "${SQL_PORT:=5433}" "${HTTP_PORT:=8433}" "${RPC_PORT:=7433}"

pids=()
stop() {
	trap '' INT TERM
	kill "${pids[@]}" 2>/dev/null || true
	wait
}
trap stop EXIT
trap 'exit 0' INT TERM

mkdir -p "$dir"
[ -s "$dir/token" ] || (umask 077 && "$fasti" token --new >"$dir/token")
join= hosts=
for ((i = 0; i < nodes; i++)); do
	join+=${join:+,}127.0.0.1:$((RPC_PORT + i))
	hosts+=${hosts:+,}127.0.0.1:$((SQL_PORT + i))
done

# With job control each node gets its own process group, so Ctrl-C reaches only this script. A node
# that got the signal twice would not stop in good order.
set -m
for ((i = 0; i < nodes; i++)); do
	node=$dir/node$((i + 1))
	: >"$node.log"
	"$fasti" start --data "$node" --cache 256MiB --join "$join" --token-file "$dir/token" \
		--sql 127.0.0.1:$((SQL_PORT + i)) --http 127.0.0.1:$((HTTP_PORT + i)) --rpc 127.0.0.1:$((RPC_PORT + i)) \
		>>"$node.log" 2>&1 </dev/null &
	pids+=($!)
done
"$fasti" init --join "$join" --token-file "$dir/token" >/dev/null </dev/null &
pids+=($!)
set +m

while [ "$(cat "$dir"/node*.log | grep -c '^fasti ready')" -lt $nodes ]; do
	for ((i = 0; i < nodes; i++)); do
		if ! kill -0 "${pids[i]}" 2>/dev/null; then
			echo "a node failed to start: $(tail -n 1 "$dir/node$((i + 1)).log")" >&2
			exit 1
		fi
	done
	sleep 0.2
done

cat <<END
Five nodes are running, with their data and logs in $dir. Every node takes clients:

  psql postgres://fasti@$hosts/fasti
  $fasti node list --dsn postgres://fasti@127.0.0.1:$SQL_PORT/fasti

Press Ctrl-C to stop them.
END
wait
