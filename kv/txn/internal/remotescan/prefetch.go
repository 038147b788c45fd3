package remotescan

import (
	"context"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/schema"
)

// A lease finds its rows in an index, locks them, and then fetches their columns from the same leaders.
// This file saves the last round trip: the answer to the request for the locks brings the columns along.

// lockFetchMethod needs cluster.LevelLockedRows. Like lockRowMethod, it brings a witness of its own.
var lockFetchMethod = route.Method{Name: "site.lock-fetch", Repeatable: true, Errors: Errors}

// maxPrefetchBytes is the size at which a Prefetch stops asking for rows.
const maxPrefetchBytes = 4 << 20

// Prefetch has rows that came with their locks, for Statement.Fetch. They are the committed versions at one
// timestamp, so neither a later write nor the loss of a lock can outdate them.
type Prefetch struct {
	Table   *schema.Table
	Columns []int

	at    schema.Timestamp
	rows  map[string]prefetchedRow // by locator
	bytes int64
}

type prefetchedRow struct {
	of  *vector.Builder
	row uint32
}

// LockedRows are the rows that one call of LockAndFetch has brought.
type LockedRows struct {
	at       schema.Timestamp
	locators [][]byte
	rows     *vector.Builder
}

// Wants reports whether a request for locks in a table should bring the rows. p may be nil.
func (p *Prefetch) Wants(tbl *schema.Table) bool {
	return p != nil && p.Table.Storage() == tbl.Storage() && p.bytes < maxPrefetchBytes
}

// Keep adds rows. It does nothing for the zero value, and p may be nil then.
func (p *Prefetch) Keep(l LockedRows) {
	if len(l.locators) == 0 {
		return
	}
	if p.rows == nil || p.at != l.at {
		p.at, p.rows, p.bytes = l.at, make(map[string]prefetchedRow, len(l.locators)), 0
	}
	p.bytes += l.rows.Used()
	for i, locator := range l.locators {
		p.rows[string(locator)] = prefetchedRow{l.rows, uint32(i)}
		p.bytes += int64(len(locator))
	}
}

// serves reports whether p has what a fetcher reads, apart from the transaction's own writes. p may be nil.
func (p *Prefetch) serves(f *rowFetcher) bool {
	return p != nil && p.at == f.point.At && p.Table == f.table && slices.Equal(p.Columns, f.columns)
}

// answer takes the place of a group's leader, unless a row is missing or the transaction has written it.
// The rows before the first such one are not worth a round of their own.
func (p *Prefetch) answer(part *groupFetch, count int) (ok bool, err error) {
	found := make([]prefetchedRow, count)
	for i := range found {
		if found[i], ok = p.rows[string(part.locators[i])]; !ok || part.own[i].Found {
			return false, nil
		}
	}
	part.rows, part.exists = vector.NewBuilder(read.KindsOf(p.Table, p.Columns)...), slices.Repeat([]bool{true}, count)
	var run []uint32
	for i, r := range found {
		if run = append(run, r.row); i == count-1 || found[i+1].of != r.of {
			if err := part.rows.AppendRows(r.of.Columns(), run); err != nil {
				return false, err
			}
			run = run[:0]
		}
	}
	return true, nil
}

// LockAndFetch is route.Group.Lock of rows at another node. It also returns the columns that st.Prefetch
// wants of the rows that are Held, as many as fill one morsel. Calls for several groups may run concurrently.
func (st *Statement) LockAndFetch(ctx context.Context, g *route.Group, r *replica.LockRequest, dst []replica.Locked) (got []replica.Locked, term uint64, rows LockedRows, err error) {
	p := st.Prefetch
	f := rowFetcher{point: st.Coordinator.Point(p.Table.Storage()), table: p.Table, columns: p.Columns}
	got = dst
	err = g.Call(ctx, lockFetchMethod, func(w *wire.Writer) {
		g.WriteTarget(w)
		f.write(w)
		route.WriteLock(w, r)
	}, func(in *wire.Reader) {
		got, term = route.ReadLocked(in, dst)
		held := heldLocators(g.ID(), r, got[len(dst):])
		builder, exists := f.readRows(in, len(held))
		rows = LockedRows{at: f.point.At, rows: builder}
		for i, exists := range exists {
			if exists && in.Err() == nil {
				rows.locators = append(rows.locators, held[i])
			}
		}
	})
	if err != nil {
		rows = LockedRows{}
	}
	return got, term, rows, err
}

// heldLocators returns the locators of the rows that a request has locked unchanged.
func heldLocators(g schema.GroupID, r *replica.LockRequest, got []replica.Locked) (locators [][]byte) {
	keys := mvcc.ReadWrites(r.Keys)
	for i := 0; i < len(got) && keys.Next(); i++ {
		if got[i] == replica.Held {
			locators = append(locators, keys.Write.AppendLocator(nil, g))
		}
	}
	return locators
}

func (e *Env) serveLockFetch(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) (err error) {
	defer e.SurvivePanic(&err)
	id, witness := route.ReadTarget(in)
	f := e.readFetcher(in)
	r := route.ReadLock(in)
	if err := in.Done(); err != nil {
		return err
	}
	got, term, err := g.Locks().Lock(ctx, r, nil)
	if err != nil {
		return err
	}
	route.WriteLocked(out, got, term)
	held := heldLocators(g.ID(), r, got)
	return f.writeRows(replica.WithWitness(ctx, id, witness), g, held, make([]writebuf.Version, len(held)), out)
}
