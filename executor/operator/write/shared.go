package write

import (
	"slices"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// Sharer is an operator that writes a table, or a Conflict.
type Sharer interface{ share(s *shared) }

// Share tells the operators of one statement that write one table of each other, before they are opened. They
// all see the table as the statement found it, yet each row is changed once: UPDATE and DELETE pass by what another has
// changed, and ON CONFLICT meets the keys that others have made (PostgreSQL's manual, 7.8.4).
func Share(all []Sharer) {
	s := &shared{changed: newLocators()}
	for _, o := range all {
		o.share(s)
	}
}

// shared is what they know of each other. They run one after the other.
type shared struct {
	changed *hash.Table // locators of the rows that are updated or deleted
	made    []*madeKeys // of each index that a Conflict asks
	ids     []uint32
}

// madeKeys are the keys in a unique index of the rows that the statement has stored.
type madeKeys struct {
	uniqueKey
	table *hash.Table
}

func newLocators() *hash.Table { return hash.New([]types.Type{types.Of(types.Tid)}) }

// empty removes the keys of a table, which may be nil.
func empty(t *hash.Table) {
	if t != nil && t.Len() > 0 {
		t.Reset()
	}
}

// forget prepares for the next run. All sharers are closed together, so each may call it. s may be nil.
func (s *shared) forget() {
	if s == nil {
		return
	}
	empty(s.changed)
	for _, m := range s.made {
		empty(m.table)
	}
}

func (w *writer) share(s *shared) { w.shared = s }
func (u *Update) share(s *shared) { u.shared, u.once = s, onceIn(s.changed) }
func (d *Delete) share(s *shared) { d.shared, d.once = s, onceIn(s.changed) }
func (u *Upsert) share(s *shared) { u.shared, u.seen = s, s.changed }

func (c *Conflict) share(s *shared) {
	c.shared = s
	if s.ids == nil {
		s.ids = make([]uint32, vector.MaxRows)
	}
	for i := range c.arbiters {
		a := &c.arbiters[i]
		at := slices.IndexFunc(s.made, func(m *madeKeys) bool { return m.index == a.index })
		if at < 0 {
			at, s.made = len(s.made), append(s.made, &madeKeys{a.uniqueKey, hash.New(a.types)})
		}
		a.stored = s.made[at].table
	}
}

// stored notes the keys of rows that are about to be stored, with what derives from them. The account pays for that.
func (s *shared) stored(b *vector.Batch, account *op.Account) error {
	if s == nil {
		return nil
	}
	for _, m := range s.made {
		sel := slices.DeleteFunc(slices.Clone(b.Rows().Selection()), func(r uint16) bool { return !m.holds(b.Cols, int(r)) })
		if len(sel) == 0 {
			continue
		}
		used := m.table.Bytes()
		if err := m.table.Map(s.ids, m.of(b.Cols), vector.Rows{N: b.Len, Sel: sel}); err != nil {
			return err
		}
		if err := account.Set(account.Used() + m.table.Bytes() - used); err != nil {
			return err
		}
	}
	return nil
}

// update corrects what an arbiter knows of a batch by what the statement has done so far: rows that it has changed are
// not in the way, and keys that it has stored are made.
func (s *shared) update(a *arbiter, keys []*vector.Vector, rows vector.Rows) error {
	if err := s.changed.Find(s.ids, a.in.Columns(), rows); err != nil {
		return err
	}
	for r := range rows.N {
		a.blocked[r] = a.blocked[r] && s.ids[r] == hash.None
	}
	if err := a.stored.Find(s.ids, keys, rows); err != nil {
		return err
	}
	for r := range rows.N {
		if a.ids[r] != hash.None && s.ids[r] != hash.None {
			a.made[a.ids[r]] = true
		}
	}
	return nil
}
