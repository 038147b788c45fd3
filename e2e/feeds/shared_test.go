package feeds

import (
	"sync"
	"testing"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// fixture is a database in which publishAll has created a slot with the database's name. It has the
// table t (id int PRIMARY KEY).
type fixture struct {
	client
	server *fastitest.Server
	slot   string
}

// runCases gives each case a fixture on one server. The cases overlap, because they mostly wait for timers.
func runCases(t *testing.T, cases map[string]func(*testing.T, fixture)) {
	fastitest.Parallel(t)
	server := fastitest.Start(t, "--in-memory")
	runCasesAt(t, server.DSN(), server, cases)
}

// runCasesAt is runCases on a running server, or on a cluster if server is nil.
func runCasesAt(t *testing.T, dsn string, server *fastitest.Server, cases map[string]func(*testing.T, fixture)) {
	// With t.Parallel, the cases could wait for tests that in turn wait for this test's place.
	var running sync.WaitGroup
	defer running.Wait()
	for name, run := range cases {
		test := func(t *testing.T) {
			f := fixture{connect(t, dsn).newDatabase(name), server, name}
			f.run("CREATE TABLE t (id int PRIMARY KEY)")
			f.publishAll(f.slot)
			run(t, f)
		}
		running.Go(func() { t.Run(name, test) })
	}
}

// ofSlot returns a query for the fixture's row of pg_replication_slots.
func (f fixture) ofSlot(columns string) string {
	return "SELECT " + columns + " FROM pg_replication_slots WHERE slot_name = '" + f.slot + "'"
}
