#!/usr/bin/env bash
# Writes the archives and answers.txt of this folder, with the data of release12 and more.
# Usage: make.sh BINARY, where BINARY is fasti as built from commit 6d28bf27.
net=127.83.16 ports=1999
source "$(dirname "$0")/../release12/make.sh"
