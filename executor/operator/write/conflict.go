package write

import (
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/trigger"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Conflict finds the rows that stand in the way of rows to be inserted.
type Conflict struct {
	input    op.Operator
	store    Store
	node     *physical.Conflict
	arbiters []arbiter
	shared   *shared // nil if one operator alone writes the table

	expired     *expiredRows // nil unless an expired row can hold a unique key
	derive      *Deriver
	constraints constraints
	q           *op.Context
	account     *op.Account
	sel         []uint16
	skipped     []uint16 // the rows that DO NOTHING drops for one arbiter
	dense       vector.Window
	out         vector.Batch

	blocked  *vector.Builder // per row: the locator of the row in the way, or NULL
	old      *vector.Builder // the columns of those rows
	place    []uint32        // row of old, by row of the batch
	gathered vector.Window
	locked   int // rows, since Open
	// isLarge is set once a run has left much memory in the buffers.
	isLarge bool

	// verifyInParent, unless nil, checks the proposed rows of a partition for its partitioned table.
	verifyInParent func(*vector.Batch) error

	triggers *trigger.Set  // nil without triggers
	pending  *vector.Batch // of the input, while BEFORE triggers take its rows one at a time
	left     []uint16      // the rows of pending that have not been taken
	oneRow   vector.Window
}

// lockedMax bounds the rows that are locked although they may not be changed: a load goes on without, and leaves
// the locks of a group to others.
const lockedMax = 1 << 14

// uniqueKey says where a unique index, or the primary key, has its keys among the columns of a table and what derives from them.
type uniqueKey struct {
	index schema.TableID
	cols  []int
	types []types.Type // of cols
	pred  int          // where the predicate is, -1 for none
	nulls bool         // NULLs are equal
}

// of returns the keys among such columns.
func (k *uniqueKey) of(cols []*vector.Vector) []*vector.Vector {
	keys := make([]*vector.Vector, len(k.cols))
	for i, o := range k.cols {
		keys[i] = cols[o]
	}
	return keys
}

// holds reports whether a row's keys must be its own.
func (k *uniqueKey) holds(cols []*vector.Vector, row int) bool {
	if k.pred >= 0 && (cols[k.pred].IsNull(row) || !cols[k.pred].Bool(row)) {
		return false
	}
	return k.nulls || !slices.ContainsFunc(k.cols, func(o int) bool { return cols[o].IsNull(row) })
}

// arbiter is one that is asked.
type arbiter struct {
	uniqueKey
	// seen numbers the keys of the rows proposed so far; made says which of them this
	// statement inserts.
	seen *hash.Table
	made []bool
	ids  []uint32
	// in is where the batch's rows collide, by their place in the selection, and blocked whether they do.
	in      *vector.Builder
	blocked []bool
	stored  *hash.Table // the keys that all writers of the statement have stored; nil if it has one
}

// NewConflict returns the operator of a Conflict over input, whose columns have the
// types in.
func NewConflict(input op.Operator, in []types.Type, store Store, n *physical.Conflict) (*Conflict, error) {
	c := &Conflict{input: input, store: store, node: n, blocked: vector.NewBuilder(vector.Bytes)}
	var err error
	if c.derive, err = NewDeriver(n.Table, n.Derived); err != nil {
		return nil, err
	}
	if c.expired, err = newExpiredRows(store, n.Table, n.Derived); err != nil {
		return nil, err
	}
	if c.constraints, err = newConstraints(n.Table, n.Checks); err != nil {
		return nil, err
	}
	in = slices.Clone(in[:len(n.Table.Columns)])
	for _, d := range n.Table.Derived() {
		in = append(in, d.Type)
	}
	var kinds []vector.Kind
	for _, o := range n.Old {
		kinds = append(kinds, vector.KindOf(n.Table.Columns[o].Type))
	}
	c.old = vector.NewBuilder(kinds...)
	for _, id := range n.Arbiters {
		x := n.Table.Index(id)
		k := uniqueKey{index: id, pred: -1, cols: n.Table.Key, nulls: x != nil && x.NullsNotDistinct}
		if x != nil {
			k.cols, k.pred = n.Table.Places(x)
		}
		for _, o := range k.cols {
			k.types = append(k.types, in[o])
		}
		a := arbiter{uniqueKey: k, seen: hash.New(k.types), in: vector.NewBuilder(vector.Bytes)}
		c.arbiters = append(c.arbiters, a)
	}
	return c, nil
}

// Open opens the input.
func (c *Conflict) Open(q *op.Context) error {
	c.q, c.account, c.locked = q, q.Memory.Child("keys of ON CONFLICT"), 0
	if c.left = nil; c.triggers != nil {
		if err := c.triggers.Open(q); err != nil {
			return err
		}
	}
	return c.input.Open(q)
}

// Fire makes the Conflict fire the BEFORE INSERT row triggers, which may change a row's keys. It
// comes before Open.
func (c *Conflict) Fire(queue *trigger.Queue) (err error) {
	if c.node.Triggers != nil {
		c.triggers, err = trigger.NewSet(queue, c.node.Table, c.node.Triggers)
	}
	return err
}

// proposed returns the next rows of the input as the triggers leave them, which may be none.
func (c *Conflict) proposed() (*vector.Batch, error) {
	if len(c.left) == 0 {
		b, err := c.input.Next()
		if b == nil || err != nil || c.triggers == nil || b.Count() == 0 {
			return b, err
		}
		if c.pending = b; c.triggers.FiresBeforeRow(schema.OnInsert) {
			c.left = b.Rows().Selection()
		}
	}
	b := c.pending
	if len(c.left) > 0 {
		b, c.left = c.oneRow.Gather(b.Cols, []uint32{uint32(c.left[0])}), c.left[1:]
	}
	cols, ok, err := c.triggers.BeforeRows(schema.OnInsert, nil, b.Cols, b.Rows())
	if !ok {
		return &vector.Batch{}, err
	}
	return &vector.Batch{Len: b.Len, Sel: b.Sel, Cols: cols}, nil
}

// Next returns the next rows that are not dropped.
func (c *Conflict) Next() (*vector.Batch, error) {
	for {
		if err := c.q.Check(); err != nil {
			return nil, err
		}
		b, err := c.proposed()
		if b == nil || err != nil {
			return nil, err
		}
		if b.Sel != nil {
			b = c.dense.Select(b, b.Sel)
		}
		if b.Len == 0 {
			continue
		}
		if c.verifyInParent != nil {
			if err := c.verifyInParent(b); err != nil {
				return nil, err
			}
		}
		if err := c.constraints.verify(c.q, b.Cols[:len(c.node.Table.Columns)], b.Rows()); err != nil {
			return nil, c.q.Explain(err)
		}
		derived, err := c.derive.Derive(c.q, b)
		if err == nil {
			err = c.ask(derived)
		}
		if err != nil {
			return nil, c.q.Explain(err)
		}
		if c.node.Update {
			return c.resolve(b)
		}
		c.sel = c.sel[:0]
		for i := range b.Len {
			if c.free(i) {
				c.sel = append(c.sel, uint16(i))
			}
		}
		if err := c.awaitOthers(derived); err != nil {
			return nil, c.q.Explain(Error(err, c.q.Values))
		}
		if len(c.sel) > 0 {
			c.out = vector.Batch{Len: b.Len, Sel: c.sel, Cols: b.Cols}
			return &c.out, nil
		}
	}
}

// ask finds out about the keys of a batch, which has its derived columns.
func (c *Conflict) ask(b *vector.Batch) error {
	used, seesAllWrites := int64(0), c.store.WrittenByFunction(c.node.Table)
	for i := range c.arbiters {
		a := &c.arbiters[i]
		a.in.Reset()
		if err := c.lookUp(a, b); err != nil {
			return err
		}
		keys := a.of(b.Cols)
		a.ids = slices.Grow(a.ids[:0], b.Len)[:b.Len]
		if err := a.seen.Map(a.ids, keys, b.Rows()); err != nil {
			return err
		}
		for len(a.made) < a.seen.Len() {
			a.made = append(a.made, false)
		}
		in := a.in.Columns()[0]
		a.blocked = a.blocked[:0]
		for r := range b.Len {
			a.blocked = append(a.blocked, !in.IsNull(r))
			if seesAllWrites { // a function may have deleted the row that an earlier batch inserted
				a.made[a.ids[r]] = false
			}
			if !a.holds(b.Cols, r) {
				a.ids[r] = hash.None
			}
		}
		if err := c.ignoreExpired(a); err != nil {
			return err
		}
		if c.shared != nil {
			if err := c.shared.update(a, keys, b.Rows()); err != nil {
				return err
			}
		}
		used += a.seen.Bytes() + int64(cap(a.made))
	}
	return c.account.Set(used)
}

// orderedStore is a Store that locks the keys of an upsert in the order of its rows; see txn.Txn.ConflictsForUpdate.
type orderedStore interface {
	ConflictsForUpdate(ctx context.Context, t *schema.Table, index schema.TableID, b *vector.Batch, s replica.Strength, dst *vector.Builder) error
	LockNewKeys(ctx context.Context, t *schema.Table, indexes []schema.TableID, b *vector.Batch) error
	AwaitKeyHolders(ctx context.Context, t *schema.Table, index schema.TableID, b *vector.Batch, holders *vector.Vector) error
	MayLockOutOfOrder() bool
}

// awaitOthers does the waiting of DO NOTHING, when all arbiters have judged a batch. It waits for the
// transactions that are changing the rows in the way, and locks only the keys of the rows that are inserted.
func (c *Conflict) awaitOthers(b *vector.Batch) error {
	s, ok := c.store.(orderedStore)
	if !ok {
		return nil
	}
	for i := range c.arbiters {
		a := &c.arbiters[i]
		c.skipped = c.skipped[:0]
		for r, isBlocked := range a.blocked {
			// One row in the way is enough. If it goes, the statement restarts and finds the next.
			if isBlocked && !slices.ContainsFunc(c.arbiters[:i], func(earlier arbiter) bool { return earlier.blocked[r] }) {
				c.skipped = append(c.skipped, uint16(r))
			}
		}
		if len(c.skipped) == 0 {
			continue
		}
		c.out = vector.Batch{Len: b.Len, Sel: c.skipped, Cols: b.Cols}
		if err := s.AwaitKeyHolders(c.q.Go, c.node.Table, a.index, &c.out, a.in.Columns()[0]); err != nil {
			return err
		}
	}
	if len(c.sel) == 0 {
		return nil
	}
	c.out = vector.Batch{Len: b.Len, Sel: c.sel, Cols: b.Cols}
	return s.LockNewKeys(c.q.Go, c.node.Table, c.node.Arbiters, &c.out)
}

// lookUp finds the rows that hold an arbiter's keys.
func (c *Conflict) lookUp(a *arbiter, b *vector.Batch) error {
	if s, ok := c.store.(orderedStore); ok && c.node.Update {
		return s.ConflictsForUpdate(c.q.Go, c.node.Table, a.index, b, max(replica.Strength(c.node.Lock), replica.NoKeyUpdate), a.in)
	}
	return c.store.Conflicts(c.q.Go, c.node.Table, a.index, b, a.in)
}

// again reports whether a row collides with one that this statement inserts.
func (c *Conflict) again(row int) bool {
	for i := range c.arbiters {
		a := &c.arbiters[i]
		if id := a.ids[row]; id != hash.None && a.made[id] {
			return true
		}
	}
	return false
}

// claim notes that the statement inserts a row.
func (c *Conflict) claim(row int) {
	for i := range c.arbiters {
		a := &c.arbiters[i]
		if id := a.ids[row]; id != hash.None {
			a.made[id] = true
		}
	}
}

// free reports whether a row collides with none, and claims its keys then.
func (c *Conflict) free(row int) bool {
	for i := range c.arbiters {
		if c.arbiters[i].blocked[row] {
			return false
		}
	}
	if c.again(row) {
		return false
	}
	c.claim(row)
	return true
}

// resolve puts beside each row the one in its way.
func (c *Conflict) resolve(b *vector.Batch) (*vector.Batch, error) {
	c.blocked.Reset()
	c.old.Reset()
	c.sel, c.place = c.sel[:0], c.place[:0]
	for r := range b.Len {
		d := vector.NullDatum
		for i := range c.arbiters {
			if a := &c.arbiters[i]; a.blocked[r] {
				d = vector.StringDatum(string(a.in.Columns()[0].Bytes(r)))
				break
			}
		}
		at := uint32(vector.NoRow)
		if !d.Null && d.S == "" {
			return nil, secondTime()
		} else if !d.Null {
			at = uint32(len(c.sel))
			c.sel = append(c.sel, uint16(r))
		} else if c.again(r) {
			return nil, secondTime()
		} else {
			c.claim(r)
		}
		c.place = append(c.place, at)
		if err := c.blocked.AppendDatums([]vector.Datum{d}); err != nil {
			return nil, err
		}
	}
	locators := c.blocked.Columns()[0]
	if c.node.Lock != 0 && len(c.sel) > 0 && c.locked < lockedMax {
		c.locked += len(c.sel)
		_, err := c.store.Lock(c.q.Go, c.node.Table, locators, vector.Rows{N: b.Len, Sel: c.sel}, replica.Strength(c.node.Lock), replica.WaitForLock, nil)
		if err != nil && !errors.Is(err, replica.ErrTooManyLocks) {
			return nil, c.q.Explain(err)
		}
	}
	if len(c.node.Old) > 0 && len(c.sel) > 0 {
		err := c.store.Fetch(c.q.Go, c.node.Table, c.node.Old, locators, vector.Rows{N: b.Len, Sel: c.sel}, c.old)
		if err != nil {
			return nil, c.q.Explain(err)
		}
	}
	old := c.gathered.Gather(c.old.Columns(), c.place)
	c.out = vector.Batch{Len: b.Len, Cols: append(append(append(c.out.Cols[:0], b.Cols...), locators), old.Cols...)}
	return &c.out, nil
}

// secondTime is the error for a row of ON CONFLICT DO UPDATE that meets one that
// the statement itself has made.
func secondTime() error {
	return sqlerr.New(sqlerr.CardinalityViolation, "ON CONFLICT DO UPDATE command cannot affect row a second time").
		WithHint("Ensure that no rows proposed for insertion within the same command have duplicate constrained values.")
}

// Reusable reports whether it has met few rows.
func (c *Conflict) Reusable() bool {
	return !c.isLarge && c.triggers.Reusable() && op.CanReuse(c.input)
}

// Close forgets the keys that it has met, and closes the input.
func (c *Conflict) Close() error {
	c.account.Close()
	c.isLarge = c.isLarge || c.old.Bytes() > op.ReusedBytes
	for i := range c.arbiters {
		a := &c.arbiters[i]
		c.isLarge = c.isLarge || a.seen.Len() > op.ReusedRows || a.in.Bytes() > op.ReusedBytes
		empty(a.seen)
		a.made = a.made[:0]
	}
	c.shared.forget()
	c.pending, c.out = nil, vector.Batch{}
	c.dense.Release()
	c.gathered.Release()
	c.oneRow.Release()
	return c.input.Close()
}
