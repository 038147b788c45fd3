package statement

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/server/protocol/settings"
)

// What a loan does about a field of the transaction.
const (
	travels  = "WriteOrigin or WriteEffects has it"
	prevents = "Forwarder.Plan or mayLend keeps the statement at its origin"
	stays    = "no statement that a worker may run depends on it"
)

// A worker must not run a statement that would miss a part of its transaction. So each new field of the
// transaction needs a decision, and the code for it, before it can be listed here.
func TestLoansConsiderEveryField(t *testing.T) {
	decisions := map[string]string{
		"status": travels, "txn": travels, "lentXID": travels, "xids": travels, "usesSequence": travels, "start": travels, "statements": travels,
		"ran": travels, "wrote": travels, "alone": travels, "isolation": travels, "readOnly": travels, "deferrable": travels,

		"catalog": prevents, "drops": prevents, "samples": prevents, "behind": prevents, "foreign": prevents, "triggers": prevents,
		// These are set only with a change of the catalog, a strong table lock, or a snapshot that the transaction keeps.
		"validated": prevents, "endings": prevents, "claims": prevents, "asOf": prevents, "first": prevents, "backup": prevents, "gates": prevents,
		// A worker hands a statement back to its origin before it would record a deletion in these.
		"deletions": prevents, "examined": prevents, "readsClock": prevents, "onDelete": prevents,

		// These belong to one statement, or to the end of the transaction, which is the origin's.
		"frame": stays, "expiry": stays, "hasLateWrites": stays, "again": stays, "timeout": stays, "isAudited": stays, "saved": stays,
		"afterCatalogCommit": stays, "runner": stays, "txState": stays,
		// Only statements that need their origin use these.
		"points": stays, "names": stays, "definedBytes": stays,
	}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Transaction]()) {
		require.Contains(t, decisions, field.Name)
		delete(decisions, field.Name)
	}
	require.Empty(t, decisions)
}

// Sessions share workers, and with them plans, exactly if they differ in nothing that a plan depends on.
func TestWorkerKeyLeavesOutLabels(t *testing.T) {
	e := &Engine{Settings: settings.NewRegistry("test", 10)}
	keyOf := func(role string, assignments ...string) string {
		var w wire.Writer
		for _, name := range []string{"fasti", "ann", "ann", role} {
			w.String(name)
			w.Uint(1)
		}
		vars := e.Settings.NewVariables()
		for i := 0; i < len(assignments); i += 2 {
			require.NoError(t, vars.Set(settings.Session, assignments[i], assignments[i+1]))
		}
		vars.Export(&w)
		return WorkerKey(e, w.B)
	}
	plain := keyOf("")
	require.Equal(t, plain, keyOf("", "application_name", "worker 7", "app.tenant", "7"))
	require.NotEqual(t, plain, keyOf("bob"))
	require.NotEqual(t, plain, keyOf("", "search_path", "tenant7"))
	require.NotEqual(t, plain, keyOf("", "application_name", "pg_dump"))
}
