#!/usr/bin/env bash
# Runs each generator of programs from a seed on, and prints the command that repeats a failure. make explore calls it.
# Usage: explore.sh SEED MINUTES NODES...
# The generators share the minutes equally, two at a time. With 0 minutes, each runs its usual few seeds.
set -uo pipefail
cd "$(dirname "$0")/.."
seed=$1 minutes=$2
shift 2
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Each job is a package, a test and a number of nodes.
jobs=()
for package in e2e/histories e2e/histories/models; do
	"${GO:-go}" test -vet=off -c -o "$work/${package##*/}" "./$package" || exit 1
	for test in $(cd $package && "$work/${package##*/}" -test.list "${ONLY:-^(TestLockStep|TestOptimizations|TestNestedWork|TestModel.*)\$}"); do
		for nodes in "$@"; do jobs+=("$package $test $nodes"); done
	done
done
each=$((minutes * 60 * 2 / ${#jobs[@]}))s

run() {
	local command=(-seed "$seed" -nodes "$3" -explore "$each") log=$work/$2-$3 began=$SECONDS
	if (cd "$1" && "$work/${1##*/}" -test.run "^$2\$" -test.v -test.timeout 24h "${command[@]}") >"$log" 2>&1; then
		# A generator that lacks its oracle is skipped, and has found nothing only because it has not run.
		echo "$(grep -q "^--- SKIP: $2 " "$log" && echo skipped || echo ok): $2 on $3 nodes, $((SECONDS - began)) s"
	else
		grep -vE '^ *(=== |--- PASS)' "$log"
		echo "FAILED: go test ./$1 -run '^$2\$' -timeout 24h ${command[*]}" | tee -a "$work/failed"
	fi
}
echo "exploring from seed $seed"
for job in "${jobs[@]}"; do
	[ "$(jobs -pr | wc -l)" -lt 2 ] || wait -n
	# shellcheck disable=SC2086 # the job is three words
	run $job &
done
wait
[ ! -e "$work/failed" ] || { echo 'These commands repeat the failures:'; sed 's/^FAILED: /  /' "$work/failed"; exit 1; }
