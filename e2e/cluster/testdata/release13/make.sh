#!/usr/bin/env bash
# Writes the archives and answers.txt of this folder, with the data of release12 and more.
# Usage: make.sh BINARY, where BINARY is fasti as built from commit 42e0a24a.
net=127.83.15 ports=2099
source "$(dirname "$0")/../release12/make.sh"
