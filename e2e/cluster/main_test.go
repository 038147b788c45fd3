// Package cluster tests clusters of real fasti processes on loopback addresses, one topic to a file.
package cluster

import (
	"testing"

	"github.com/dejaq/fasti/e2e/fastitest"
)

func TestMain(m *testing.M) { fastitest.Main(m) }
