#!/usr/bin/env bash
# Writes the archives and answers.txt of this folder, with the data of release14.
# Usage: make.sh BINARY, where BINARY is fasti as built from commit a3638347.
net=127.83.18 ports=1799
source "$(dirname "$0")/../release12/make.sh"
