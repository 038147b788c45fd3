package agg

import (
	"slices"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/kv/column/vector"
)

const (
	// trialGroups is the number of groups at which a partial aggregation asks whether it is worth its table.
	trialGroups = 32 << 10
	// rareRepeats: if fewer than one of so many rows find their group, the table saves too little.
	rareRepeats = 64
	// probeEvery is the number of batches after which a bypass looks into the table again.
	probeEvery = 4
)

// bypass lets a partial aggregation return each row as a group of its own while nearly all keys are new.
// The final aggregation then does all the hashing, in buckets that fit the processor's cache. The first
// groups stay in the table, which shows when keys begin to repeat, as those of many series do.
type bypass struct {
	rows    int // that have gone into the table
	batches int // that have gone past it
	// single has the states of the current batch.
	single *Aggregate
}

// AllowBypass says that the consumer of a partial aggregation copes well with many groups. It must be
// called before Open.
func (a *Aggregate) AllowBypass() {
	// The state of one row must be small, which that of a histogram is not.
	isLarge := func(c *call) bool {
		return c.collects || !c.scaled && slices.Contains(c.state.partials(), vector.Bytes)
	}
	if a.table != nil && a.splitter == nil && !slices.ContainsFunc(a.calls, isLarge) {
		a.bypass = new(bypass)
	}
}

// ExpectGroups prepares the table for at most so many groups. Keys without NULLs may fit a faster table. It must
// be called before UsePrimaryKeys and Open.
func (a *Aggregate) ExpectGroups(groups int64, mayHaveNulls bool) {
	if a.expected = int(groups); !mayHaveNulls {
		a.table = hash.NewWithoutNulls(a.keyTypes(), true)
	}
}

// bypasses decides whether some rows go past the table.
func (a *Aggregate) bypasses(cols []*vector.Vector, rows vector.Rows) (bool, error) {
	p := a.bypass
	if p == nil {
		return false, nil
	}
	if a.groups < trialGroups {
		p.rows += rows.Count()
		return false, nil
	}
	keys := cols[:a.keys]
	for _, k := range keys {
		k.Unpack()
	}
	repeats := 0
	if p.batches++; p.batches%probeEvery == 0 {
		a.sizeGroups(rows.N)
		if err := a.table.Find(a.gids, keys, rows); err != nil {
			return false, err
		}
		for _, r := range rows.Selection() {
			if a.gids[r] != hash.None {
				repeats++
			}
		}
	}
	if (p.rows-a.groups)*rareRepeats > p.rows || repeats > 2*(1+rows.Count()/rareRepeats) {
		a.bypass = nil
	}
	return a.bypass != nil, nil
}

// pass returns a partial state for each row of b, on which cols are the keys and arguments.
func (a *Aggregate) pass(b *vector.Batch, cols []*vector.Vector) (_ *vector.Batch, err error) {
	if a.bypass.single == nil {
		if a.bypass.single, err = newAggregate(nil, a.in, a.node, a.gives, 0); err != nil {
			return nil, err
		}
		a.bypass.single.prepare(a.q)
		a.passedAccount = a.bypass.single.account
	}
	s := a.bypass.single
	s.groups = b.Count()
	if err := s.renewStates(); err != nil {
		return nil, err
	}
	a.sizeGroups(b.Len)
	for i, r := range b.Rows().Selection() {
		a.gids[r] = uint32(i)
	}
	if err := s.update(a.gids, b, cols); err != nil {
		return nil, err
	}
	for i := range s.slices {
		if s.out.Cols[i] = cols[i]; b.Sel != nil {
			s.out.Cols[i] = s.slices[i].Select(cols[i], b.Sel)
		}
	}
	return s.withCalls(0, s.groups)
}
