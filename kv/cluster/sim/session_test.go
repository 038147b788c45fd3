package sim

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	kvread "github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/rowlock"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
)

// session is a client that runs one transaction after the other, each through any node.
func (w *world) session(rng *rand.Rand, stop <-chan struct{}) {
	for {
		select {
		case <-stop:
			return
		case <-time.After(time.Duration(rng.IntN(50)) * time.Millisecond):
		}
		if at := time.Now().Nanosecond(); w.packs && at < 4e8 {
			time.Sleep(4e8 - time.Duration(at))
		}
		if rng.IntN(5) == 0 || w.inOneGroup && rng.IntN(2) == 0 {
			w.autocommit(w.nodes[rng.IntN(len(w.nodes))], []action{readOne, readAll, write, write}[rng.IntN(4)], byte(rng.IntN(2*hotRows)))
			continue
		}
		if rng.IntN(4) == 0 {
			w.transact(rng, browse(rng))
		}
		w.transact(rng, func(r *runner) (fate, error) { return r.try(rng) })
	}
}

// transact runs a transaction through any node, and notes its fate.
func (w *world) transact(rng *rand.Rand, run func(*runner) (fate, error)) {
	isolation := []txn.Isolation{txn.ReadCommitted, txn.RepeatableRead, txn.Serializable}[rng.IntN(3)]
	early, heard := rng.IntN(2) == 0, rng.IntN(20) > 0
	w.transactAt(w.nodes[rng.IntN(len(w.nodes))], isolation, early, func(r *runner) (fate, error) {
		f, err := run(r)
		if !heard {
			f = unknown
		}
		return f, err
	})
}

// transactAt runs a transaction through a node, and notes and returns its fate.
func (w *world) transactAt(n *node, isolation txn.Isolation, early bool, run func(*runner) (fate, error)) fate {
	c, b := n.enterCoordinator()
	if c == nil {
		return refused
	}
	defer c.users.Done()
	if w.caches() {
		b.cacheShards(w.meta.table)
	}
	t := w.begin()
	ctx, cancel := context.WithTimeout(c.ctx, patience)
	defer cancel()
	x := c.db.Begin(isolation)
	t.serializable = isolation == txn.Serializable
	x.Locking = txn.Locking{Early: early, Timeout: 500 * time.Millisecond, Advisory: c.db.Advisory(0, func() {})}
	defer x.Advisory.Close()
	f, err := run(&runner{ctx: ctx, x: x, db: c.db, node: n, table: w.meta.table, t: t})
	if errors.Is(err, replica.ErrTooOld) && !b.dead.Load() && !w.meta.isDead(w.t, c.Coordinator) {
		w.t.Errorf("transaction %d of the living coordinator of node %d: %v (S7)", t.n, c.Node, err)
	}
	if b.dead.Load() {
		// The goroutines of a crashed node run on for a while, but no client hears them.
		f, t.at, t.reads = unknown, 0, nil
	}
	w.end(t, f, 0)
	return f
}

const (
	// rows is how many keys sessions use: enough for a part in each of two slices.
	rows = 40
	// hotRows is how many of them some transactions keep to, so that they meet each other's locks.
	hotRows = 5
)

// fill inserts all rows.
func (w *world) fill() {
	var all []vector.Datum
	for range rows {
		all = append(all, vector.StringDatum(""))
	}
	w.withCoordinator(func(c *coordinator) error {
		x := c.db.Begin(txn.ReadCommitted)
		require.NoError(w.t, x.Statement(c.ctx))
		require.NoError(w.t, x.Insert(c.ctx, w.meta.table, batch(w.meta.table, 0, 0, all...)))
		require.NoError(w.t, x.Commit(c.ctx))
		return nil
	})
}

// batch returns rows with the keys from k on, in one of two slices.
func batch(t *schema.Table, k, slice int64, values ...vector.Datum) *vector.Batch {
	b := vector.NewBuilder([]vector.Kind{vector.Int64, vector.Bytes, vector.Int64}[:len(t.Columns)]...)
	for _, v := range values {
		row := []vector.Datum{vector.IntDatum(k), v, vector.IntDatum(slice * t.Width)}
		if err := b.AppendDatums(row[:len(t.Columns)]); err != nil {
			panic(err)
		}
		k++
	}
	return b.Batch()
}

// withCoordinator calls f with the coordinator of one node after the other, until f succeeds. It
// is for a healed world, where a call fails only because of an earlier fault or a change of leader.
func (w *world) withCoordinator(f func(*coordinator) error) {
	err := errors.New("no node has a coordinator")
	for i, end := 0, time.Now().Add(time.Minute); err != nil; i++ {
		require.True(w.t, time.Now().Before(end), "the cluster does not recover: %v", err)
		time.Sleep(20 * time.Millisecond)
		if c, _ := w.nodes[i%len(w.nodes)].enterCoordinator(); c != nil {
			func() {
				defer c.users.Done()
				err = f(c)
			}()
		}
	}
}

// all reads all rows.
func (w *world) all() (found map[byte]string) {
	w.withCoordinator(func(c *coordinator) error {
		x := c.db.Begin(txn.ReadCommitted)
		err := x.Statement(c.ctx)
		if err == nil {
			found, _, err = scan(c.ctx, x, kvread.Spec{Table: w.meta.table, Columns: []int{0, 1}, Lo: math.MinInt64, Hi: math.MaxInt64, Nulls: true}, 0)
		}
		return errors.Join(err, x.Rollback(c.ctx))
	})
	require.Len(w.t, found, rows)
	return found
}

// collectAll has all replicas remove what nobody can read any more, and waits until none has rows as versions
// if they are packed. A replica that was away collects when its group has changed and is told to collect again:
// so all rows change, in each of the slices.
func (w *world) collectAll() {
	for range 2 {
		w.withCoordinator(func(c *coordinator) error {
			t := w.begin()
			f, err := c.appendToAll(w.meta.table, t)
			w.end(t, f, 0)
			return err
		})
	}
	for i := 0; i == 0 || w.packs && w.unpacked() && i < 30; i++ {
		w.all() // older versions can be collected now
		time.Sleep(time.Second)
	}
}

// appendToAll appends the transaction's number to all rows.
func (c *coordinator) appendToAll(tbl *schema.Table, t *transaction) (fate, error) {
	r := &runner{ctx: c.ctx, x: c.db.Begin(txn.RepeatableRead), table: tbl, t: t}
	for k := range byte(rows) {
		if err := r.statement(k, write); err != nil {
			return r.rollBack(err)
		}
	}
	return end(r.x.Commit(c.ctx))
}

// action is what a statement does with a row after reading it.
type action int

const (
	readOne action = iota
	readAll        // reads the whole table
	lock           // locks the row and leaves it as it is, like SELECT FOR SHARE
	write          // appends the transaction's number
	// scribble writes a number that no transaction has. The client always rolls it back.
	scribble
	// insert reads nothing, and inserts the row with the transaction's number. Only a job can do it.
	insert
)

// runner runs the statements of one transaction, and notes their results in t.
type runner struct {
	ctx   context.Context
	x     *txn.Txn
	db    *txn.DB
	node  *node // of the coordinator
	table *schema.Table
	t     *transaction
	// restarts counts all restarts.
	restarts int
	// lends has other nodes run the statements, where they can.
	lends bool
	// follows lets the statements that only read use the followers on the node.
	follows bool
}

// try runs a random transaction. It uses each row in one step at most.
func (r *runner) try(rng *rand.Rand) (fate, error) {
	ctx := r.ctx
	r.lends, r.follows = r.t.n%2 == 0, r.t.n%5 > 1
	for i, k := range rng.Perm([]int{rows, rows, hotRows}[rng.IntN(3)])[:1+rng.IntN(4)] {
		a := []action{readOne, lock, write, write, write}[rng.IntN(5)]
		if i == 0 {
			a = []action{readAll, lock, a}[rng.IntN(3)]
		}
		if err := r.step(rng, byte(k), a); err != nil {
			return r.rollBack(err)
		}
		// During a pause leaders change, delayed requests arrive and coordinators are declared dead.
		switch rng.IntN(32) {
		case 0:
			sleep(ctx, time.Duration(rng.IntN(1500))*time.Millisecond)
		case 1, 2:
			sleep(ctx, time.Duration(rng.IntN(300))*time.Millisecond)
		}
	}
	if rng.IntN(20) == 0 {
		return r.rollBack(nil)
	}
	if len(r.t.locks) > 0 && len(r.t.writes) > 0 && rng.IntN(2) == 0 {
		r.contestLock(rng)
	}
	return end(r.x.Commit(ctx))
}

// contestLock lets a rival try to change a row that the transaction has locked, just before the
// commit. It often takes the lock away first, which random faults rarely do at this moment.
func (r *runner) contestLock(rng *rand.Rand) {
	w := r.node.w
	switch rng.IntN(6) {
	case 0:
		w.net.stall(w.nodes[rng.IntN(len(w.nodes))].id, time.Duration(rng.IntN(2))*500*time.Millisecond)
		w.declareDead(r.node)
	case 1:
		for id := schema.GroupID(1); id <= w.groups; id++ {
			for _, n := range w.nodes {
				if rng.IntN(2) == 0 {
					w.transferGroup(n, id, rng.IntN(12))
				}
			}
		}
	}
	row := slices.MinFunc(slices.Collect(maps.Keys(r.t.locks)), func(a, b key) int { return int(a.row) - int(b.row) }).row
	own := rand.New(rand.NewPCG(w.seed, rng.Uint64()))
	w.wg.Go(func() {
		time.Sleep(20 * time.Millisecond)
		w.transact(own, writeRow(row))
	})
	sleep(r.ctx, 300*time.Millisecond)
}

// writeRow returns a transaction that only appends to a row.
func writeRow(k byte) func(*runner) (fate, error) {
	return func(r *runner) (fate, error) {
		if err := r.statement(k, write); err != nil {
			return r.rollBack(err)
		}
		return end(r.x.Commit(r.ctx))
	}
}

// step runs a statement. Sometimes it first writes the row under a savepoint and rolls that back,
// so that the statement uses the same chunk number and lock level again.
func (r *runner) step(rng *rand.Rand, k byte, a action) error {
	if a == readAll || rng.IntN(4) > 0 {
		return r.statement(k, a)
	}
	mark := r.x.Savepoint()
	if r.statement(k, scribble) == nil { // a client may also roll back to a savepoint after an error
		r.x.Savepoint() // stages the write
	}
	if err := r.x.RollbackTo(mark); err != nil {
		return err
	}
	err := r.statement(k, a)
	if err == nil {
		r.x.Savepoint()
		sleep(r.ctx, time.Duration(rng.IntN(200))*time.Millisecond)
	}
	return err
}

func (r *runner) rollBack(cause error) (fate, error) {
	_ = r.x.Rollback(r.ctx)
	return refused, cause
}

// end returns what a client knows after a commit that has returned err.
func end(err error) (fate, error) {
	switch {
	case err == nil:
		return committed, nil
	case errors.Is(err, txn.ErrUnknown):
		return unknown, err
	default:
		return refused, err
	}
}

// statement runs an action, and restarts it a few times if it meets a concurrent change.
func (r *runner) statement(k byte, a action) error {
	if r.lends && r.x.Early && r.x.Loans.MayLend() && r.db.MayForward() {
		if err := r.lend(k, a, func(*runner) {}); !errors.Is(err, txn.ErrNotForwarded) {
			return err
		}
	}
	for restarts := 0; ; restarts++ {
		err := r.begin(a)
		if err == nil {
			err = r.execute(k, a)
		}
		if !r.x.Outdated() || restarts == 5 {
			return err
		}
		r.restarts++
		if err := r.x.Restart(); err != nil {
			return err
		}
	}
}

func (r *runner) execute(k byte, a action) error {
	ctx, x, tbl, t := r.ctx, r.x, r.table, r.t
	spec := kvread.Spec{Table: tbl, Columns: []int{0, 1, kvread.Locator}, Lo: math.MinInt64, Hi: math.MaxInt64, Nulls: true}
	if a == readAll {
		spec.Columns = spec.Columns[:2] // without locators the scan reads segments too
	} else if len(tbl.Key) > 0 {
		spec.Key = []vector.Datum{vector.IntDatum(int64(k))}
	}
	found, locators, err := scan(ctx, x, spec, k)
	if err != nil {
		return err
	}
	if t.at == 0 {
		t.at = x.Snapshot.ReadTS()
	}
	if a == readAll {
		for i := range byte(rows) {
			t.reads[key{row: i}] = read{x.Snapshot.ReadTS(), found[i]}
		}
		return nil
	}
	t.reads[key{row: k}] = read{x.Snapshot.ReadTS(), found[k]}
	switch {
	case a == readOne, a == lock && locators.Len == 0:
		return nil
	case a == lock:
		if _, err = x.Lock(ctx, tbl, locators, vector.Rows{N: 1}, rowlock.Share, replica.WaitForLock, nil); err == nil && !x.Outdated() {
			t.locks[key{row: k}] = x.Snapshot.ReadTS()
		}
		return err
	}
	number := t.n
	if a == scribble {
		number = math.MaxUint32
	}
	b := batch(tbl, int64(k), int64(t.n%2), vector.StringDatum(string(binary.BigEndian.AppendUint32([]byte(found[k]), number))))
	if locators.Len > 0 {
		err = x.Update(ctx, tbl, locators, b, nil)
	} else {
		err = x.Insert(ctx, tbl, b)
	}
	if err == nil && !x.Outdated() && a == write {
		t.writes = append(t.writes, key{row: k})
	}
	return err
}

// scan returns the values by their keys, and the locator of the row with key k if it is asked for.
func scan(ctx context.Context, x *txn.Txn, spec kvread.Spec, k byte) (found map[byte]string, locators *vector.Vector, err error) {
	sc, err := x.Scan(ctx, spec)
	if err != nil {
		return nil, nil, err
	}
	defer func() { err = errors.Join(err, sc.Close()) }()
	r, err := sc.Open()
	if err != nil {
		return nil, nil, err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	found, locators = map[byte]string{}, &vector.Vector{Kind: vector.Bytes}
	for {
		m, err := r.Next()
		if m == nil || err != nil {
			return found, locators, err
		}
		var c [3]vector.Vector
		for i := range spec.Columns {
			if err := m.Decode(i, 0, m.Rows(), &c[i]); err != nil {
				return nil, nil, err
			}
		}
		for i := range m.Rows() {
			if _, twice := found[byte(c[0].Int(i))]; twice {
				panic(fmt.Sprintf("row %d is there twice at %d (S2)", c[0].Int(i), x.Snapshot.ReadTS()))
			}
			found[byte(c[0].Int(i))] = string(c[1].Bytes(i))
			if len(spec.Columns) > 2 && byte(c[0].Int(i)) == k {
				at := uint32(len(locators.Arena))
				locators.Arena = append(locators.Arena, c[2].Bytes(i)...)
				locators.Spans = append(locators.Spans, vector.Span{Off: at, Len: uint32(len(c[2].Bytes(i)))})
				locators.Len++
			}
		}
	}
}
