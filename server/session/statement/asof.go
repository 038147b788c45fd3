package statement

import (
	"context"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/tso"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/value"
)

// followerLag is how far in the past follower_read_timestamp() is, as in CockroachDB.
const followerLag = 4800 * time.Millisecond

// readsPast applies the AS OF SYSTEM TIME of a statement, nil for none, which must be alone
// in its transaction.
func (tx *Transaction) readsPast(ctx context.Context, asOf ast.Expr) error {
	past, block := !tx.asOf.IsZero(), tx.status == Block
	alone := !block && tx.statements == 1
	switch {
	case asOf == nil && (block || !past), past && alone: // the last one is planned again
		return nil
	case alone:
		return tx.readPast(ctx, asOf)
	}
	return sqlerr.NotSupported("AS OF SYSTEM TIME of one statement among several of a transaction").WithHint("Use BEGIN AS OF SYSTEM TIME.")
}

// readPast lets the transaction, which has not begun to read, read at a past time only.
func (tx *Transaction) readPast(ctx context.Context, asOf ast.Expr) error {
	t, at, err := tx.PastTime(ctx, asOf)
	if err != nil {
		return err
	}
	if err := tx.Txn().Snapshot.ReadAt(ctx, at); err != nil {
		return tx.runner.Translate(err)
	}
	tx.asOf = t
	return nil
}

// PastTime returns the time that the expression of an AS OF SYSTEM TIME means, and the timestamp to read at.
func (tx *Transaction) PastTime(ctx context.Context, asOf ast.Expr) (t time.Time, at schema.Timestamp, err error) {
	r := tx.runner
	now, err := r.Engine.DB.Now(ctx)
	if err != nil {
		return t, 0, r.Translate(err)
	}
	// Timestamps lag behind the clock while they wait for a large commit, and are a little ahead after a restart.
	present := r.Engine.Clock()
	if lead := timeOf(now).Sub(present); lead > 0 && lead <= tso.MaxAhead {
		present = timeOf(now)
	}
	t, isRelative, err := tx.systemTime(asOf, present)
	if err != nil {
		return t, 0, err
	}
	if t.After(present.Add(time.Millisecond)) {
		return t, 0, sqlerr.New(sqlerr.InvalidParameterValue, "AS OF SYSTEM TIME: cannot specify timestamp in the future (%s > %s)",
			t.UTC().Format(time.RFC3339Nano), present.UTC().Format(time.RFC3339Nano)).At(ast.Start(asOf))
	}
	// The read includes the commits within that millisecond, because their client may have asked for the
	// time afterwards.
	if at, err = r.Engine.DB.TimestampAt(ctx, t, isRelative); err != nil {
		return t, 0, r.Translate(err)
	}
	unknown := sqlerr.New(sqlerr.SnapshotTooOld, "snapshot too old")
	switch {
	case at == tso.Stopped:
		return t, 0, unknown.WithDetail("A large commit was being written at that time, and the manager has changed since.").WithHint("Choose an earlier time.")
	case at == tso.Ambiguous && isRelative: // the oracle is that of an earlier release
		at = tso.LastOfMillisecond(timeOf(now).Add(t.Sub(present)))
	case at == tso.Ambiguous:
		return t, 0, unknown.WithDetail("The clock has been set, and has shown that time twice or never.").WithHint("Give an interval, such as '-5 minutes'.")
	}
	return t, min(at, now), nil
}

// timeOf returns the time that a timestamp of the oracle was taken at.
func timeOf(ts schema.Timestamp) time.Time { return time.UnixMilli(int64(ts >> schema.LogicalBits)) }

// systemTime evaluates the expression of AS OF SYSTEM TIME. It is a time, an interval to add to now, or
// follower_read_timestamp().
func (tx *Transaction) systemTime(e ast.Expr, now time.Time) (_ time.Time, isRelative bool, _ error) {
	if f, ok := e.(*ast.FuncCall); ok && len(f.Args) == 0 && slices.Equal(f.Name.Parts, []string{"follower_read_timestamp"}) {
		return now.Add(-followerLag), true, nil
	}
	text := e
	if c, ok := e.(*ast.Cast); ok && len(c.Type.Name.Parts) == 1 && slices.Contains([]string{"timestamp", "timestamptz", "interval"}, c.Type.Name.Parts[0]) {
		text = c.X
	}
	c, ok := text.(*ast.Const)
	if !ok || c.Kind != ast.String {
		return now, false, sqlerr.New(sqlerr.SyntaxError,
			"AS OF SYSTEM TIME: only constant times, intervals or follower_read_timestamp are allowed").At(ast.Start(e))
	}
	values := tx.runner.ValuesNow()
	d, err := value.Parse(types.Of(types.Timestamptz), c.Raw, values)
	if err == nil && d.I != vector.TimeInfinity && d.I != vector.TimeNegInfinity {
		return time.UnixMicro(d.I + vector.EpochUnixMicro), false, nil
	}
	if d, err = value.Parse(types.Of(types.Interval), c.Raw, values); err != nil {
		return now, false, sqlerr.New(sqlerr.InvalidDatetimeFormat,
			"AS OF SYSTEM TIME: value is neither timestamp nor interval: %q", c.Raw).At(c.Pos)
	}
	v := vector.IntervalOf(d.W)
	return now.AddDate(0, int(v.Months), int(v.Days)).Add(time.Duration(v.Micros) * time.Microsecond), true, nil
}
