#!/usr/bin/env bash
# Writes the archives and answers.txt of this folder, with the data of release14.
# Usage: make.sh BINARY, where BINARY is fasti as built from commit fd86d1b6.
net=127.83.17 ports=1899
source "$(dirname "$0")/../release12/make.sh"
