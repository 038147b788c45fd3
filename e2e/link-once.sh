#!/usr/bin/env bash
# Usage: go test -toolexec 'bash link-once.sh DIR' ...
#
# Go caches compiled packages, but links every test binary again in each run. This script runs Go's
# tools unchanged, except that it keeps the linker's output in DIR and reuses it while the inputs are
# the same. DIR has at most one binary for each package, and a second one with the race detector.
# It is safe to delete DIR at any time. Do not use the script with -c or -o, because its output runs only in place.
dir=$1
shift
[[ $1 == */link ]] || exec "$@"

name=${TOOLEXEC_IMPORTPATH//\//_} inputs='' output='' previous=''
for arg; do
	case $arg in
	# The build ID begins with Go's hash of all inputs: the packages, the flags and the linker itself.
	-buildid=*/*) inputs=${arg#-buildid=} inputs=${inputs%%/*} ;;
	-race) name+=.race ;;
	esac
	[[ $previous == -o ]] && output=$arg
	previous=$arg
done
[[ $inputs && $output ]] || exec "$@" # Go only asks for the linker's version

kept=$dir/$name@$inputs
# Go reads and hashes the linker's output, so a short script stands in for the large binary. Go also finds
# cached test results by that hash, so the scripts of different binaries must differ.
# The hard link keeps the binary alive if a concurrent run replaces it.
if [[ -s $kept ]] && { ln "$kept" "$output.bin" || cp "$kept" "$output.bin"; } 2>/dev/null; then
	printf '#!/bin/sh\n# %s\nexec "$0.bin" "$@"\n' "$name@$inputs" >"$output" && chmod +x "$output" && exit
fi
"$@" || exit

# A binary that cannot be kept is only linked again, so errors do not matter from here on.
exec 2>/dev/null
mkdir -p "$dir"
rm -f "$dir/$name"@*
# The tests need the disk more than this cache does.
min_free_kib=$((10 << 20))
if (($(df -Pk "$dir" | awk 'NR == 2 { print $4 }') > min_free_kib)); then
	# The rename keeps a concurrent run from copying half a binary.
	cp "$output" "$kept.$$" && mv "$kept.$$" "$kept"
fi
exit 0
