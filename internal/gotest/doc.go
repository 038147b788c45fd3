// Package gotest tells go test what it cannot find out by itself: which tests are slow, and which
// depend on files that only other processes read. Only tests and their helpers import it.
package gotest
