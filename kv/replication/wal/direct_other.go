//go:build !linux

package wal

// direct does nothing: files are written through the page cache.
func direct(uintptr, bool) {}
