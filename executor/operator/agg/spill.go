package agg

import (
	"cmp"
	"errors"
	"slices"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/base/spool"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/physical"
)

// frozen is an aggregation that has no memory for more groups: those it has go
// on, rows of others wait in files by the hash of their keys. A group is either
// wholly in memory or wholly in one file, so that states never leave memory.
type frozen struct {
	parts *hash.Partitions
	over  int64 // bytes that were in use, but not accounted, when it froze
	known []uint16
	other []uint16

	next int        // file to aggregate
	sub  *Aggregate // aggregates one file; nil when none is in work
}

// freeze makes a the owner of the groups that it has.
func (a *Aggregate) freeze() {
	a.frozen = &frozen{
		parts: hash.NewPartitions(a.q.Spool, vector.KindsOf(a.in), a.keyTypes(), a.level+1),
		over:  a.bytes() - a.account.Used(),
		known: make([]uint16, 0, vector.MaxRows), // not nil: that would select all rows
		other: make([]uint16, 0, vector.MaxRows),
	}
}

// sieve returns the rows of b whose groups are in memory, having set their group
// numbers, and writes the others out.
func (a *Aggregate) sieve(b *vector.Batch, keys []*vector.Vector) (*vector.Batch, error) {
	f := a.frozen
	a.sizeGroups(b.Len)
	if err := a.table.Find(a.gids, keys, b.Rows()); err != nil {
		return nil, err
	}
	f.known, f.other = f.known[:0], f.other[:0]
	for _, r := range b.Rows().Selection() {
		if a.gids[r] == hash.None {
			f.other = append(f.other, r)
		} else {
			f.known = append(f.known, r)
		}
	}
	if err := f.parts.Append(b, keys, vector.Rows{N: b.Len, Sel: f.other}); err != nil {
		return nil, err
	}
	return &vector.Batch{Len: b.Len, Sel: f.known, Cols: b.Cols}, nil
}

// hasRows reports whether c has an order, and rows in memory.
func (c *call) hasRows() bool { return c.sorted != nil && c.sorted.rows.Len() > 0 }

// hasValues reports whether c is a percentile with values in memory.
func (c *call) hasValues() bool { return c.quantile != nil && len(c.quantile.words.elements) > 0 }

// hasSeenMuch reports whether c is a DISTINCT whose values take more memory than their files would.
func (c *call) hasSeenMuch() bool {
	return c.seen != nil && c.seen.bytes() > 2*hash.Parts*spool.PieceSize
}

// shed moves the rows of ordered calls and the values of DISTINCT calls to files when a holds too much.
func (a *Aggregate) shed() error {
	if a.q.Spool == nil || a.gives == physical.Partial ||
		!slices.ContainsFunc(a.calls, func(c *call) bool { return c.hasRows() || c.hasValues() || c.hasSeenMuch() }) {
		return nil
	}
	if spill, err := a.q.Keep(a.account, a.bytes()); err != nil || !spill {
		return err
	}
	for _, c := range a.calls {
		if c.hasRows() {
			if err := c.sorted.spill(); err != nil {
				return err
			}
		}
		if c.hasValues() {
			if err := c.quantile.spill(); err != nil {
				return err
			}
		}
		if c.hasSeenMuch() {
			if err := c.spillSeen(a.q); err != nil {
				return err
			}
		}
	}
	return nil
}

// hasFiles reports whether closeFiles has anything to do for c.
func (c *call) hasFiles() bool {
	return c.pending != nil || c.sorted != nil && c.sorted.outside.file != nil || c.quantile != nil && c.quantile.outside.file != nil
}

// closeFiles closes the files of the calls.
func (a *Aggregate) closeFiles() error {
	var err error
	for _, c := range a.calls {
		if c.sorted != nil {
			err = errors.Join(err, c.sorted.outside.close())
		}
		if c.quantile != nil && !c.follows {
			err = errors.Join(err, c.quantile.outside.close())
		}
		if c.pending != nil {
			err = errors.Join(err, c.pending.parts.Close())
		}
	}
	return err
}

// keep accounts for what a holds, and decides what to do when that is too much.
func (a *Aggregate) keep() (stop bool, err error) {
	if err := a.shed(); err != nil {
		return false, err
	}
	switch {
	case a.frozen != nil:
		return false, a.account.Set(max(0, a.bytes()-a.frozen.over) + a.frozen.parts.Memory())
	case a.table == nil && (a.gives != physical.Partial || !a.hasSeen()):
		return false, a.account.Set(a.bytes())
	}
	spill, err := a.q.Keep(a.account, a.bytes())
	if !spill || err != nil {
		return false, err
	}
	a.account.Overshoot(a.bytes())
	if a.gives == physical.Partial {
		return true, nil // what stands above merges the same group again
	}
	a.freeze()
	return false, nil
}

func (a *Aggregate) hasSeen() bool {
	return slices.ContainsFunc(a.calls, func(c *call) bool { return c.seen != nil })
}

// restart forgets the states, which have been given. While there is memory, DISTINCT calls remember
// which values they have given, and for that the groups must keep their numbers.
func (a *Aggregate) restart() error {
	a.built, a.more, a.given = false, false, 0
	if !a.isFull && a.hasSeen() {
		return a.renewStates()
	}
	if a.table != nil {
		byRuns := a.table.ByRuns
		a.table, a.groups = hash.New(a.keyTypes()), 0
		a.table.ByRuns = byRuns
		a.table.Watch(a.q.Check)
	}
	for _, c := range a.calls {
		if c.seen != nil {
			c.seen, c.dense = newSeen(c.inputs), newDenseSeen(c.agg)
		}
		if c.collects && a.isFull {
			c.state = new(collected) // without the memory of the old one
		}
	}
	return cmp.Or(a.renewStates(), a.account.Set(0))
}

// renewStates gives each group empty states.
func (a *Aggregate) renewStates() error {
	for _, c := range a.calls {
		if err := c.renew(); err != nil {
			return err
		}
		a.watch(c)
	}
	a.resize()
	return nil
}

// nextFrozen is Next when the groups in memory have been given.
func (a *Aggregate) nextFrozen() (*vector.Batch, error) {
	if a.table != nil {
		// The files need the memory.
		a.table = nil
		if err := a.closeFiles(); err != nil {
			return nil, err
		}
		for _, c := range a.calls {
			c.state, c.sorted, c.quantile, c.seen = nil, nil, nil, nil
		}
		if err := a.account.Set(0); err != nil {
			return nil, err
		}
	}
	b, err := a.nextFile()
	return b, a.q.Explain(err)
}

// nextFile returns the next groups of the rows in files, nil at the end.
func (a *Aggregate) nextFile() (*vector.Batch, error) {
	f := a.frozen
	for {
		if f.sub == nil {
			if f.next == hash.Parts {
				return nil, nil
			}
			file := f.parts.Take(f.next)
			f.next++
			if file == nil {
				continue
			}
			sub, err := newAggregate(op.NewFile(file), a.in, a.node, a.gives, a.level+1)
			if err != nil {
				return nil, errors.Join(err, file.Close())
			}
			f.sub = sub
			if err := sub.Open(a.q); err != nil {
				return nil, err
			}
		}
		b, err := f.sub.Next()
		if b != nil || err != nil {
			return b, err
		}
		err = f.sub.Close()
		f.sub = nil
		if err != nil {
			return nil, err
		}
	}
}

func (f *frozen) close() error {
	if f == nil {
		return nil
	}
	err := f.parts.Close()
	if f.sub != nil {
		err = errors.Join(err, f.sub.Close())
		f.sub = nil
	}
	return err
}
