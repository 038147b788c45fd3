// Package cluster tests clusters of real fasti processes on loopback addresses, one topic to a file.
//
// # Long runs
//
// make cluster-storm LENGTH=10m kills, freezes, cuts off, adds and removes nodes under load, gives
// them sick disks and wrong clocks (e2e/sicknode), and prints how soon writes resume. Shards move,
// merge and close, a continuous aggregate is refreshed and backups run meanwhile; the flag
// -storm-aging leaves out most other work. It also recovers five nodes from the loss of two disks.
// make cluster-growth spreads the data of one node over five. With TEST_DIRECTORY=16KiB, their
// journals settle constantly. make leases checks a queue with 500 workers while nodes are killed.
//
// make large-data OLD_BINARY=FILE does an operator's routine work on 3 GB beside a queue. FILE is a build of
// commit 23a4e031. SCALE=0.033 ABSENCE=3s makes a short trial.
//
// make rollback upgrades from the previous release with --hold-level, and lets that release take over again.
package cluster

import (
	"testing"

	"github.com/dejaq/fasti/e2e/fastitest"
)

func TestMain(m *testing.M) { fastitest.Main(m) }
