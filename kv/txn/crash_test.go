package txn

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/schema"
)

var crashes = flag.Int("crashes", 10, "crash images of TestCrash")

// crashLanes is how many writers TestCrash has, each with rows of its own.
const crashLanes = 3

// lane is what one writer has done: states are its rows after each transaction, the first
// acked of which were acknowledged; the one behind may have been committed too.
type lane struct {
	mu     sync.Mutex
	states [][]row
	acked  int
	doubt  bool // nobody knows what became of the last transaction: the writer waits
}

// TestCrash writes three tables in transactions over all groups, while shards are sealed, old
// versions collected, slices dropped and indexes made in both ways, cuts the power at any moment and looks
// what a node finds then: of every writer all that was acknowledged, nothing in halves, and
// nothing that Check complains about. Metadata end first, as nothing is written that they do
// not know of.
func TestCrash(t *testing.T) {
	gotest.Slow(t)
	const each = 100 // of a node: its disk grows with them
	for n := 0; n < *crashes; n += each {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			crash(t, rand.New(rand.NewPCG(uint64(*crashes), uint64(n))), min(each, *crashes-n), false)
		})
	}
	t.Run("cached", func(t *testing.T) {
		crash(t, rand.New(rand.NewPCG(uint64(*crashes), 1)), min(each, (*crashes+1)/2), true)
	})
}

// crash is one node of TestCrash. With cached, the second table is a regular one, whose shards are cached.
func crash(t *testing.T, rng *rand.Rand, crashes int, cached bool) {
	e := newEnv(t, func(o *Options) { o.hotWrites, o.heads = 1, eagerHeads })
	shapes := []func(*schema.Table){
		func(t *schema.Table) { t.Partitions, t.OrderBy = 2, []int{2, 0} },
		func(t *schema.Table) {
			t.Key, t.MaxRows = []int{1}, 30
			if cached {
				t.Time, t.Width, t.Origin, t.Partitions = -1, 0, 0, 2
			}
			t.Indexes = []schema.Index{{ID: 7, Name: "v", Keys: []schema.IndexKey{{Column: 3}}, State: schema.IndexReady}}
		},
		func(t *schema.Table) { t.Key, t.Retention = []int{0, 1}, 5*t.Width },
	}
	var ids []schema.TableID
	for _, s := range shapes {
		ids = append(ids, e.table(s).ID)
	}
	lanes := make([]*lane, crashLanes)
	for i := range lanes {
		lanes[i] = &lane{states: [][]row{nil}}
	}
	for crash := range crashes {
		for cached && e.cachedShards() == 0 && len(e.all(e.catalog.Table(ids[1]))) > 0 {
			time.Sleep(time.Millisecond)
		}
		var all sync.WaitGroup
		stop := make(chan struct{})
		e.off = stop
		e.ending.Store(false)
		run := func(f func(r *rand.Rand) error) {
			r := rand.New(rand.NewPCG(rng.Uint64(), 1))
			all.Go(func() {
				for {
					select {
					case <-stop:
						return
					default:
						_ = f(r) // without power everything fails
					}
				}
			})
		}
		for i, l := range lanes {
			run(func(r *rand.Rand) error { return l.step(e, ids, int64(i), r) })
		}
		slice := int64(crash) * 10
		run(func(*rand.Rand) error {
			slice++
			at := time.UnixMicro(vector.EpochUnixMicro + slice*1e6)
			_, err := e.db.Retention.Expire(bg, ids[2], e.catalog.Table, at)
			return err
		})
		run(func(r *rand.Rand) error {
			time.Sleep(time.Duration(r.IntN(20)) * time.Millisecond)
			return e.changeIndex(ids[0], schema.Index{ID: schema.TableID(1000 + r.Uint32N(1<<30)), Name: "made", Keys: []schema.IndexKey{{Column: 2}, {Column: 0}}})
		})
		run(func(r *rand.Rand) error {
			time.Sleep(time.Duration(r.IntN(20)) * time.Millisecond)
			return e.nextOfIndex(ids[1], schema.Index{ID: schema.TableID(1000 + r.Uint32N(1<<30)), Name: "beside", Unique: r.IntN(2) == 0, Keys: []schema.IndexKey{{Column: 1}}})
		})
		run(func(r *rand.Rand) error {
			time.Sleep(time.Duration(r.IntN(2000)) * time.Microsecond)
			return e.packHot()
		})
		run(func(r *rand.Rand) error { // else all would come from the log, and nothing of what is written beside it
			time.Sleep(time.Duration(r.IntN(50)) * time.Millisecond)
			return e.data.Flush()
		})
		time.Sleep(time.Duration(rng.IntN(60_000)) * time.Microsecond)

		from := make([]int, len(lanes))
		for i, l := range lanes {
			l.mu.Lock()
			from[i] = l.acked
			l.mu.Unlock()
		}
		e.ending.Store(true)
		_ = e.meta.Close()
		left := e.disk.CrashClone(store.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(3) * 50, RNG: rng})
		close(stop)
		all.Wait()
		e.shut()
		e.disk = left
		e.openMeta()
		e.start()
		require.NoError(t, e.db.Recover(bg, e.catalog.View().Stores))

		for i, id := range ids {
			tbl := e.catalog.Table(id)
			require.Empty(t, e.check(tbl), "crash %d, table %d", crash, i)
			found := make([][]row, len(lanes))
			for _, r := range e.all(tbl) {
				if i < 2 || r.ts >= never {
					found[r.id%crashLanes] = append(found[r.id%crashLanes], r)
				}
			}
			for n, l := range lanes {
				if i == 2 {
					want := slices.DeleteFunc(postponed(l.states[0]), func(r row) bool { return r.ts < never })
					require.Equal(t, fmt.Sprint(want), fmt.Sprint(found[n]), "crash %d: what does not expire of writer %d", crash, n)
					continue
				}
				at := len(l.states) - 1
				for at >= 0 && !slices.Equal(l.states[at], found[n]) {
					at--
				}
				require.GreaterOrEqual(t, at, from[n], "crash %d: writer %d has %d rows in table %d; %d states, %d acknowledged", crash, n, len(found[n]), i, len(l.states), from[n])
				if i == 0 {
					from[n] = at // the other table has the same state
				} else {
					require.Equal(t, l.states[from[n]], l.states[at])
					l.states, l.acked, l.doubt = [][]row{l.states[at]}, 0, false
				}
			}
		}
	}
}

// never is a time that retention does not come to.
const never = 1e16

// postponed returns the rows with some of those that writers do not remove moved behind never.
func postponed(rows []row) []row {
	rows = slices.Clone(rows)
	for i := range rows {
		if rows[i].v == 8 {
			rows[i].ts += never
		}
	}
	return rows
}

// shut ends a node without its metadata.
func (e *env) shut() {
	_ = e.db.Close()
	e.router.Close()
	e.registry.Close()
	e.oracle.Close()
	_ = e.host.Close()
	_ = e.data.Close()
	_ = e.log.Close()
	_ = e.cluster.Close()
	_ = e.catalog.Close()
}

// step commits one transaction of a writer, which changes its rows in two tables alike.
func (l *lane) step(e *env, ids []schema.TableID, n int64, r *rand.Rand) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.doubt {
		return nil
	}
	l.states = l.states[:l.acked+1]
	rows := slices.Clone(l.states[l.acked])
	var fresh []row
	for range 1 + r.IntN(12) {
		fresh = append(fresh, row{int64(r.IntN(40)) * 500_000, r.Int64N(1<<40)*crashLanes + n, fmt.Sprint("h", r.IntN(4)), r.Int64N(9)})
	}
	tx := e.db.Begin(ReadCommitted)
	defer func() { _ = tx.Rollback(bg) }()
	// First the statement, then the descriptors: one that changes in between is noticed.
	if err := tx.Statement(bg); err != nil {
		return err
	}
	for i, id := range ids {
		fresh := fresh
		if i == 2 {
			fresh = postponed(fresh)
		}
		if err := tx.Insert(bg, e.catalog.Table(id), batchOf(fresh)); err != nil {
			return err
		}
	}
	rows = append(rows, fresh...)
	if len(rows) > 60 {
		gone := func(r row) bool { return r.v < 5 }
		for _, id := range ids[:2] {
			if err := tx.Statement(bg); err != nil {
				return err
			}
			tbl := e.catalog.Table(id)
			old, err := readAll(tx, read.Spec{Table: tbl}, true, false)
			if err != nil {
				return err
			}
			old = slices.DeleteFunc(old, func(f found) bool { return f.id%crashLanes != n || !gone(f.row) })
			if len(old) == 0 {
				continue
			}
			b := batchOf(rowsOf(old))
			if err := tx.Delete(bg, tbl, locatorsOf(old), b.Rows(), b); err != nil {
				return err
			}
		}
		rows = slices.DeleteFunc(rows, gone)
	}
	slices.SortFunc(rows, compareRows)
	l.states = append(l.states, rows)
	// Whoever looks at the lane now finds a transaction that may have been committed.
	l.mu.Unlock()
	err := tx.Commit(bg)
	l.mu.Lock()
	if err == nil {
		l.acked++
	}
	l.doubt = err != nil && !errors.Is(err, ErrConflict) && !errors.Is(err, ErrTableGone)
	return err
}

// changeIndex makes an index of a table beside its writers, or drops the one of this name.
func (e *env) changeIndex(id schema.TableID, x schema.Index) error {
	tx := e.db.Begin(ReadCommitted)
	defer func() { _ = tx.Rollback(bg) }()
	if err := tx.ChangeTable(bg, id); err != nil {
		return err
	}
	tbl := e.catalog.Table(id)
	next := tbl.Clone()
	if tbl.IndexNamed(x.Name) != nil {
		next.Indexes = slices.DeleteFunc(next.Indexes, func(o schema.Index) bool { return o.Name == x.Name })
		return e.update(next)
	}
	if err := tx.Statement(bg); err != nil {
		return err
	}
	since, err := tx.BuildIndex(bg, tbl, x, nil)
	if err != nil {
		return err
	}
	x.State, x.Since = schema.IndexReady, since
	next.Indexes = append(next.Indexes, x)
	return e.update(next)
}

// nextOfIndex takes an index that is made concurrently a step further: into the table, to being ready, or out again.
func (e *env) nextOfIndex(id schema.TableID, x schema.Index) error {
	switch has := e.catalog.Table(id).IndexNamed(x.Name); {
	case has == nil:
	case has.State == schema.IndexBuilding:
		return e.completeIndex(id, x.Name, nil)
	default:
		return e.changeIndex(id, x)
	}
	tx := e.db.Begin(ReadCommitted)
	defer func() { _ = tx.Rollback(bg) }()
	if err := tx.ChangeTableYielding(bg, id, tablelock.Redefine); err != nil {
		return err
	}
	next := e.catalog.Table(id).Clone()
	x.State = schema.IndexBuilding
	next.Indexes = append(next.Indexes, x)
	return e.update(next)
}

// update changes a table whose lock the caller has. When the metadata end meanwhile the change may
// have been made, though the catalog does not know: then nobody may get the lock any more.
func (e *env) update(t *schema.Table) error {
	err := e.catalog.UpdateTable(bg, t)
	if err != nil && e.ending.Load() {
		<-e.off
	}
	return err
}
