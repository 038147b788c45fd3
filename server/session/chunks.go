package session

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"github.com/dejaq/fasti/executor/builtin/datetime"
	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/server/syscat"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// Set is op.System's: the catalogs' sets, pg_listening_channels, show_chunks and drop_chunks.
func (f functions) Set(id function.ID) func(*op.Context, []vector.Datum, func([]vector.Datum) error) error {
	sig := function.ByID(id)
	if sig != nil && sig.Name == "pg_listening_channels" {
		return f.s.listeningChannels
	}
	if sig == nil || sig.Name != "show_chunks" && sig.Name != "drop_chunks" {
		return f.Reader.Set(id)
	}
	return func(q *op.Context, args []vector.Datum, add func([]vector.Datum) error) error {
		t := f.s.view().TableByID(schema.TableID(args[0].I))
		if t == nil || !t.Sliced() {
			return sqlerr.New(sqlerr.UndefinedTable, "relation is not a hypertable").WithHint("Only a table with a time column has chunks.")
		}
		from, before, err := slicesWithin(q, t, sig, args)
		if err != nil {
			return err
		}
		chunks := f.s.engine.DB.Slices(t, from, before)
		if sig.Name == "drop_chunks" {
			if chunks, err = f.s.dropSlices(q, t, from, before); err != nil {
				return err
			}
		}
		slices.SortFunc(chunks, func(a, b schema.ShardID) int { return cmp.Compare(a.Start, b.Start) })
		chunks = slices.CompactFunc(chunks, func(a, b schema.ShardID) bool { return a.Start == b.Start })
		for _, c := range chunks {
			if err := add([]vector.Datum{vector.StringDatum(t.Namespace + "." + syscat.ChunkName(t, c.Start, q.Values))}); err != nil {
				return err
			}
		}
		return nil
	}
}

// slicesWithin returns the range in which the arguments older_than and newer_than want
// slices, in µs as the time column of t counts them.
func slicesWithin(q *op.Context, t *schema.Table, sig *function.Signature, args []vector.Datum) (from, before int64, err error) {
	bounds := [...]int64{math.MaxInt64, math.MinInt64}
	given := false
	for i, a := range args[1:] {
		if a.Null {
			continue
		}
		given = true
		kind := sig.Args[1+i]
		switch {
		case (t.TimeUnit != 0) != (kind == types.Int8):
			return 0, 0, sqlerr.New(sqlerr.InvalidParameterValue, "invalid time argument type \"%s\" for a column of type %s", types.Of(kind), t.Columns[t.Time].Type)
		case kind == types.Int8 && t.TimeUnit < 0:
			bounds[i] = a.I / -t.TimeUnit
			continue
		case kind == types.Int8:
			if bounds[i] = a.I * t.TimeUnit; bounds[i]/t.TimeUnit != a.I {
				return 0, 0, sqlerr.New(sqlerr.NumericValueOutOfRange, "bigint out of range")
			}
			continue
		case kind == types.Interval:
			now := q.Now.UnixMicro() - vector.EpochUnixMicro
			if a.I, err = datetime.Ago(now, vector.IntervalOf(a.W), q.Values.Zone); err != nil {
				return 0, 0, err
			}
		}
		if bounds[i] = a.I; t.Columns[t.Time].Type.ID != types.Timestamptz {
			zone := value.NewZoneMemo(q.Values.Zone)
			bounds[i] = zone.ToLocal(a.I)
		}
	}
	if sig.Name == "drop_chunks" && !given {
		return 0, 0, sqlerr.New(sqlerr.InvalidParameterValue, "invalid time range for dropping chunks").
			WithHint("At least one of older_than and newer_than must be provided.")
	}
	return bounds[1], bounds[0], nil
}

// dropSlices is drop_chunks. What it removes is out of sight at once and for good, so it has
// no place in a transaction block.
func (s *Session) dropSlices(q *op.Context, t *schema.Table, from, before int64) ([]schema.ShardID, error) {
	a, err := s.authority()
	if err != nil {
		return nil, err
	}
	switch {
	case !a.superuser && !privilege.Owns(a.view, a.current.ID, t.Owner):
		return nil, sqlerr.New(sqlerr.InsufficientPrivilege, "must be owner of table %s", t.Name)
	case s.tx.status == txBlock || s.several:
		return nil, sqlerr.New(sqlerr.ActiveSQLTransaction, "drop_chunks cannot run inside a transaction block")
	case s.tx.isReadOnly(s):
		return nil, sqlerr.New(sqlerr.ReadOnlySQLTransaction, "cannot execute drop_chunks in a read-only transaction")
	}
	if len(t.Referrers) > 0 {
		return nil, sqlerr.NotSupported("drop_chunks of a table that foreign keys refer to")
	}
	if name := t.TimelessIndex(); name != "" {
		return nil, sqlerr.NotSupported("drop_chunks of a table with the unique index \"%s\"", name).
			WithHint("Add column \"%s\" to the index.", t.Columns[t.Time].Name)
	}
	ids, err := s.engine.DB.DropSlices(q.Go, t.ID, s.engine.Catalog.Table, from, before)
	if errors.Is(err, txn.ErrBusy) {
		return nil, sqlerr.New(sqlerr.LockNotAvailable, "could not drop chunks of \"%s\": it is being written", t.Name)
	}
	return ids, err
}
