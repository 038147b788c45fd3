#!/bin/sh
# Runs the arm64 binary that FASTI_ARM64 names, in place of fasti. exec lets signals reach the server.
exec qemu-aarch64-static "$FASTI_ARM64" "$@"
