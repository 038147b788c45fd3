package session

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/builtin/system"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/service/rollup"
	"github.com/dejaq/fasti/server/service/syscat"
	"github.com/dejaq/fasti/server/session/internal/timescale"
	"github.com/dejaq/fasti/server/session/internal/undo"
	"github.com/dejaq/fasti/server/session/maintenance"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// functions answers what statements ask of the system: the catalogs, the session's
// advisory locks (manual 9.27.10), and who waits for whom.
type functions struct {
	*syscat.Reader
	s *Session
}

var _ op.System = functions{}

// Set is op.System's: the catalogs' sets and pg_listening_channels.
func (f functions) Set(id function.ID) func(*op.Context, []vector.Datum, func([]vector.Datum) error) error {
	if f.s.isWorker {
		return func(*op.Context, []vector.Datum, func([]vector.Datum) error) error {
			return f.s.runner.Worker.NeedOrigin()
		}
	}
	if sig := function.ByID(id); sig != nil && sig.Name == "pg_listening_channels" {
		return f.s.listeningChannels
	} else if sig != nil && f.s.slots.Set(sig.Name) != nil {
		return func(q *op.Context, args []vector.Datum, add func([]vector.Datum) error) error {
			if err := f.s.runner.BeginLastingEffect(); err != nil { // no rollback moves a slot back
				return err
			}
			return f.s.slots.Set(sig.Name)(q, args, add)
		}
	}
	if id == "pg_snapshot_xip(pg_snapshot)" {
		return runningIDs
	}
	if id == function.RollupRanges || id == function.RollupPatch || id == function.RollupNulls {
		return f.rollupFunctions().Set(id)
	}
	return f.Reader.Set(id)
}

// Function is op.System's.
func (f functions) Function(id function.ID) func(*op.Context, []vector.Datum) (vector.Datum, error) {
	sig := function.ByID(id)
	call := f.function(id, sig)
	if call == nil || sig == nil || !mayHaveLastingEffect(sig) && (!f.s.isWorker || runsInWorker(sig)) {
		return call
	}
	return func(q *op.Context, args []vector.Datum) (vector.Datum, error) {
		if err := f.s.runner.BeginLastingEffect(); err != nil {
			return vector.NullDatum, err
		}
		return call(q, args)
	}
}

// mayHaveLastingEffect reports whether a function of the system may do something that a rollback does not undo.
// Advisory locks do not count, because those of a deposed manager are void.
func mayHaveLastingEffect(sig *function.Signature) bool {
	isUndone := sig.Name == "pg_notify" || sig.Name == "set_config" || strings.Contains(sig.Name, "advisory")
	return sig.Administers() || sig.Volatility == function.Volatile && !isUndone
}

// runsInWorker reports whether a function of the system is known to need only the catalog and the transaction.
func runsInWorker(sig *function.Signature) bool {
	switch sig.Name {
	case "pg_notify", "set_config", "pg_trigger_depth", "txid_current", "pg_current_xact_id", "pg_current_snapshot", "txid_current_snapshot",
		"to_regclass", "format_type", "pg_get_serial_sequence", "pg_has_role":
		return true
	}
	return strings.Contains(sig.Name, "advisory_xact") || strings.HasPrefix(sig.Name, "has_")
}

// function is Function without the confirmation. sig may be nil.
func (f functions) function(id function.ID, sig *function.Signature) func(*op.Context, []vector.Datum) (vector.Datum, error) {
	switch {
	case sig != nil && sig.Name == "pg_blocking_pids":
		// This function serves one batch of rows. They share a reading, because each asks all nodes for all their waits.
		var all map[replica.SessionID][]replica.SessionID
		return func(q *op.Context, args []vector.Datum) (vector.Datum, error) {
			if all == nil {
				all = f.s.runner.Engine.DB.Blockers(q.Go)
			}
			return processArray(all[replica.SessionID(args[0].I)], types.Of(sig.Result))
		}
	case sig != nil && sig.Administers() && f.Reader.Function(id) != nil:
		return func(q *op.Context, args []vector.Datum) (vector.Datum, error) {
			f.s.auditCall(sig)
			return f.Reader.Function(id)(q, args)
		}
	case sig != nil && sig.Name == "compact":
		return func(q *op.Context, args []vector.Datum) (vector.Datum, error) {
			return maintenance.Compact(f.s.forMaintenance(), q, args)
		}
	case sig != nil && sig.Name == "pg_drop_replication_slot":
		return func(q *op.Context, args []vector.Datum) (vector.Datum, error) {
			return vector.StringDatum(""), f.s.slots.Set(sig.Name)(q, args, nil)
		}
	case sig != nil && sig.Name == "pg_logical_emit_message":
		return f.s.slots.EmitMessage
	case sig != nil && sig.Name == "pg_notify":
		return f.s.pgNotify
	case sig != nil && sig.Name == "pg_notification_queue_usage":
		return f.s.queueUsage
	case sig == nil || !strings.Contains(sig.Name, "advisory"):
		return f.Reader.Function(id)
	}
	shared, xact := strings.Contains(sig.Name, "_shared"), strings.Contains(sig.Name, "_xact")
	return func(q *op.Context, args []vector.Datum) (vector.Datum, error) {
		none := vector.StringDatum("") // void
		var key txn.AdvisoryKey
		switch len(args) {
		case 1:
			key.N = args[0].I
		case 2:
			key = txn.AdvisoryKey{N: args[0].I<<32 | int64(uint32(args[1].I)), Pair: true}
		}
		key.Database = schema.StoredDatabase(f.s.runner.CurrentDatabase())
		a := f.s.runner.Advisory
		switch {
		case sig.Name == "pg_advisory_unlock_all":
			return none, a.UnlockAll()
		case strings.HasPrefix(sig.Name, "pg_advisory_unlock"):
			ok, err := a.Unlock(key, shared)
			if !ok && err == nil && q.Notice != nil {
				kind := "ExclusiveLock"
				if shared {
					kind = "ShareLock"
				}
				q.Notice(statement.Warning(sqlerr.Warning, "you don't own a lock of type "+kind))
			}
			return vector.BoolDatum(ok), err
		}
		var t *txn.Txn
		if xact {
			t = f.s.runner.Tx.CurrentTxn()
		}
		if strings.HasPrefix(sig.Name, "pg_try") {
			ok, err := a.Lock(q.Go, t, key, shared, replica.SkipLocked, 0)
			return vector.BoolDatum(ok), err
		}
		a.SetDeadlockTimeout(f.s.runner.Vars.Values().DeadlockTimeout)
		_, err := a.Lock(q.Go, t, key, shared, replica.WaitForLock, f.s.runner.Vars.Values().LockTimeout)
		return none, q.Explain(err)
	}
}

// processArray returns the distinct process IDs of some sessions, in ascending order.
func processArray(sessions []replica.SessionID, array types.Type) (vector.Datum, error) {
	var pids []string
	for _, s := range slices.Compact(slices.Sorted(slices.Values(sessions))) {
		if s <= math.MaxInt32 { // else a transaction that no session runs
			pids = append(pids, strconv.FormatUint(uint64(s), 10))
		}
	}
	return value.Parse(array, "{"+strings.Join(pids, ",")+"}", value.Default())
}

var _ system.RoutineCaller = functions{}

// CallRoutine implements system.RoutineCaller.
func (f functions) CallRoutine(q *op.Context, site *system.RoutineSite, args []vector.Datum, emit func([]vector.Datum) error) (vector.Datum, error) {
	return f.s.runner.Routines.Call(q, site, args, emit)
}

// rollupFunctions returns the functions by which the running statement reads continuous aggregates.
func (f functions) rollupFunctions() rollup.Functions {
	return rollup.Functions{Txn: f.s.runner.Tx.CurrentTxn(), Catalog: f.s.runner.Tx.View(), Service: f.s.runner.Engine.Rollups}
}

// runningIDs is pg_snapshot_xip.
func runningIDs(_ *op.Context, args []vector.Datum, add func([]vector.Datum) error) error {
	if args[0].Null {
		return nil
	}
	snapshot, err := value.ParseSnapshot(args[0].S)
	for i := 0; i < len(snapshot.Running) && err == nil; i++ {
		err = add([]vector.Datum{value.Xid8Datum(snapshot.Running[i])})
	}
	return err
}

var _ system.TableManager = functions{}

// Manage is system.TableManager's.
func (f functions) Manage(q *op.Context, sig *function.Signature, argTypes []types.Type, args []vector.Datum) ([][]vector.Datum, error) {
	if err := f.s.runner.BeginLastingEffect(); err != nil {
		return nil, err
	}
	f.s.auditCall(sig)
	if function.Undoes(sig.Name) {
		return undo.Call(f.s.forUndo(), q, sig, argTypes, args)
	}
	return timescale.Call(f.s.forTimescale(), q, sig, argTypes, args)
}
