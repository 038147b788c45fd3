#!/usr/bin/env bash
# Usage: go test -exec 'bash cache-results.sh KEY COMMAND...' ...
#
# Lets Go cache the results of unit tests that run through COMMAND. Go needs the list of the files and
# variables that a test has read, and does not ask for it under -exec. This script asks in Go's place.
# If a later Go looks for that list elsewhere, it only caches nothing.
#
# Go reuses a result only for the same -exec, so KEY must change with whatever COMMAND reads.
shift
root=$(cd "$(dirname "$0")/.." && pwd -P)

# The list does not show what other processes read, such as the server of the end-to-end suites.
if [[ $(pwd -P) == "$root"/e2e/* ]] || grep -qsE '"os/exec"|/e2e/fastitest"' ./*_test.go; then
	exec "$@"
fi
for arg; do
	[[ $arg == /*.test ]] && exec "$@" "-test.testlogfile=${arg%/*}/testlog.txt"
done
exec "$@"
