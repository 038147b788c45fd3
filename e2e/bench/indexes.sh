#!/bin/bash
# Measures what secondary indexes cost in packed slices, and what they buy. It needs Linux, psql and pgbench.
#
#   [ROWS=1000000] [STEP='20 ms'] [CACHE=2GiB] [PORT=5544] e2e/bench/indexes.sh BINARY
#
# STEP is the time between two rows. With '31 s', they fill a year, and their slices are merged. Run the
# script with two binaries to compare them. Each time except that of the load is the median of three.
set -euo pipefail
rows=${ROWS:-1000000} step=${STEP:-20 ms} port=${PORT:-5544} dir=$(mktemp -d)
dsn=postgres://fasti@127.0.0.1:$port/fasti

"$1" start --data "$dir/data" --cache "${CACHE:-2GiB}" --sql "127.0.0.1:$port" --http "127.0.0.1:$((port + 1))" \
  --rpc "127.0.0.1:$((port + 2))" >"$dir/log" 2>&1 &
server=$!
trap 'kill -9 $server; wait $server 2>/dev/null; rm -rf "$dir"' EXIT
until grep -q '^fasti ready' "$dir/log"; do kill -0 $server; sleep 0.1; done

sql() { psql -XAtq -v ON_ERROR_STOP=1 "$dsn" "$@"; }
median() { sort -g | sed -n 2p; }
cpu_ms() { awk '{ print ($14 + $15) * 10 }' "/proc/$server/stat"; }
# The first VACUUM merges old slices, and the second packs the merged ones.
pack() { sql -c "VACUUM $1" -c "VACUUM FULL $1"; }
size() { sql -c "ANALYZE $1" -c "SELECT pg_total_relation_size('$1')"; }

# load TABLE KEYS... creates a table with these indexes, fills it in 100 commits, and packs it.
load() {
  local table=$1 keys
  shift
  sql -c "CREATE TABLE $table (ts timestamptz NOT NULL, device int, customer int, status text, trace uuid, millis int)"
  for keys in 'device, ts' "$@"; do sql -c "CREATE INDEX ON $table ($keys)"; done # the first one is the sort order
  for i in $(seq 0 99); do
    echo "INSERT INTO $table SELECT timestamptz '2025-03-01' + n * interval '$step', n % 500, noise % 20011,
      CASE WHEN noise % 997 = 0 THEN 'failed' WHEN noise % 11 = 0 THEN 'retried' ELSE 'ok' END, md5(n::text)::uuid, noise % 401
      FROM (SELECT n, (n * 742938285 % 2147483647) * (n * 742938285 % 2147483647) % 2147483647 AS noise
        FROM generate_series($((i * rows / 100))::bigint, $(((i + 1) * rows / 100 - 1))) AS g (n)) AS a;"
  done | sql
  pack "$table"
}

# search NAME QUERY prints the time of a query in which :n is a random row and :c a random customer.
# With CHANGE, each run follows an update of one row.
search() {
  printf '\\set n random(0, %d)\n\\set c random(0, 20010)\n%s;\n' $((rows - 1)) "$2" >"$dir/search.sql"
  pgbench -n -M prepared -t 200 -f "$dir/search.sql" "$dsn" >/dev/null # warms the caches
  local ms
  ms=$(for seed in 1 2 3; do
    [ -z "${CHANGE:-}" ] || sql -c "UPDATE indexed SET customer = customer + 1 WHERE trace = md5('$((rows - seed))')::uuid"
    pgbench -n -M prepared -t 150 --random-seed $seed -f "$dir/search.sql" "$dsn" 2>/dev/null | awk '/^latency average/ { print $4 }'
  done | median)
  echo "$1${CHANGE:+ after a change}: $ms ms"
}

searches() {
  search 'one trace' 'SELECT sum(millis) FROM indexed WHERE trace = md5(:n::text)::uuid'
  search 'one customer' 'SELECT sum(millis) FROM indexed WHERE customer = :c'
  search 'its newest five' 'SELECT millis FROM indexed WHERE customer = :c ORDER BY ts DESC LIMIT 5'
  search 'count of failures' "SELECT count(*) FROM indexed WHERE status = 'failed'"
}

before=$(cpu_ms)
load indexed 'customer, ts' status trace
echo "CPU time to load and pack with three indexes: $(($(cpu_ms) - before)) ms"
echo "shards: $(sql -c "SELECT count(*) FROM fasti.shards WHERE table_name = 'indexed'"), bytes: $(size indexed)"
# Compactions would slow the first searches down. Earlier releases cannot be asked for their end.
sql -c "SELECT fasti.hold_work('scrub', '1 h'), fasti.await_idle('10 min')" >/dev/null 2>&1 || sleep 5
searches
CHANGE=1 searches

[ -z "${SEARCHES_ONLY:-}" ] || exit 0
load plain
plain=$(size plain)
for keys in 'customer, ts' status trace; do
  ms=$(for _ in 1 2 3; do
    sql -c 'SET client_min_messages = warning' -c 'DROP INDEX IF EXISTS x' -c '\timing on' -c "CREATE INDEX x ON plain ($keys)" | awk '{ print $2 }'
  done | median)
  sleep 2 # the dropped indexes are removed
  pack plain
  echo "index on $keys: CREATE INDEX $ms ms, $(awk "BEGIN { printf \"%.1f\", ($(size plain) - $plain) / $rows }") bytes for each row"
done
