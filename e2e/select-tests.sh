#!/usr/bin/env bash
# Usage: go test -exec 'bash select-tests.sh quick|slow' ...
#
# Runs a package's quick or slow tests, as slow-tests.txt divides them. The flags -run and -skip of
# go test cannot do that, because they apply to all packages, and many packages have a TestModel.
set -euo pipefail
half=$1
shift
root=$(cd "$(dirname "$0")/.." && pwd -P)
package=$(pwd -P) # go test runs a test binary in the folder of its package

# This turns the lines "p only A" and "p only B/c" into "only ^(A)$|^(B)$/^(c)$".
read -r word listed < <(awk -v package="${package#"$root/"}" '
	$1 == package { word = $2; for (i = 3; i <= NF; i++) { gsub("/", ")$/^(", $i); listed = listed "|^(" $i ")$" } }
	END { print word, substr(listed, 2) }' "$root/e2e/slow-tests.txt")

case $half/$word in
quick/) exec "$@" ;;
slow/) exit 0 ;;
slow/only | quick/except) exec "$@" "-test.run=$listed" ;;
quick/only | slow/except)
	# The last -test.skip counts, so it has to include that of the caller.
	for arg; do
		if [[ $arg == -test.skip=?* ]]; then listed+="|${arg#*=}"; fi
	done
	exec "$@" "-test.skip=$listed"
	;;
esac
echo "select-tests.sh: cannot select the $half tests of $package by '$word'" >&2
exit 2
