#!/usr/bin/env bash
# Runs TestWork once for each cost of planner/path/cost.go, with that cost doubled. The arguments go to the test.
set -euo pipefail
cd "$(dirname "$0")/../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# One server does for all runs. In its copy of the file, the first block of constants is one of variables.
file=$PWD/planner/path/cost.go
costs=$(sed -n '/^)/q; s/ = .*//p' "$file" | tr -d ,)
{
	awk '/^\)/ { done = 1 } !done { sub(/^const/, "import \"os\"\nvar"); sub(/ = /, " float64 = ") } { print }' "$file"
	for cost in $costs; do
		echo "func init() { if os.Getenv(\"DOUBLED_COST\") == \"$cost\" { $cost *= 2 } }"
	done
} >"$work/cost.go"
echo "{\"Replace\": {\"$file\": \"$work/cost.go\"}}" >"$work/overlay.json"
go build -overlay "$work/overlay.json" -o "$work/fasti" ./cmd/fasti
go test -vet=off -c -o "$work/test" ./e2e/differential

status=0
for cost in $costs; do
	echo "$cost doubled"
	DOUBLED_COST=$cost FASTI_BINARY=$work/fasti "$work/test" -test.run '^TestWork$' "$@" || status=1
done
exit $status
