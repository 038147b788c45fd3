package due

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/value"
)

// The Backlog of a group takes at most maxCounted index entries, and then one more for each shard and due_by value. An index that
// begins with due_by is read for at most maxCountedOfValue entries of a value in each shard.
// A Backlog lists at most maxValues values, those that have waited longest.
const maxCounted, maxCountedOfValue, maxValues = 50_000, 1000, 10_000

// Backlog describes the rows of a table with a due_column in some groups. Its times are values of that column, and
// math.MaxInt64 if there is none.
type Backlog struct {
	Rows, Oldest int64
	// Values is keyed by the text of the due_by value behind "=", and has "" for NULL. It may lack values.
	Values map[string]Part
	// Unseen is the earliest time that an entry can have which has not been counted, apart from those of parts that are
	// not IsCounted. HasUnseen says whether there is such an entry.
	Unseen    int64
	HasUnseen bool
}

// Part describes the rows with one due_by value.
type Part struct {
	Rows, Oldest int64
	// IsCounted is false if Rows is only a lower bound.
	IsCounted bool
}

// NewBacklog returns the backlog of no rows.
func NewBacklog() *Backlog { return &Backlog{Oldest: never, Unseen: never, Values: map[string]Part{}} }

func (b *Backlog) addPart(key string, p Part) {
	if have, ok := b.Values[key]; ok {
		p = Part{have.Rows + p.Rows, min(have.Oldest, p.Oldest), have.IsCounted && p.IsCounted}
	}
	// Trimming sorts all values, so it waits until they are twice too many.
	if b.Values[key] = p; len(b.Values) >= 2*maxValues {
		b.trim()
	}
}

// trim keeps the maxValues values whose oldest rows are the earliest.
func (b *Backlog) trim() {
	if len(b.Values) <= maxValues {
		return
	}
	byAge := slices.SortedFunc(maps.Keys(b.Values), func(x, y string) int { return cmp.Compare(b.Values[x].Oldest, b.Values[y].Oldest) })
	b.skip(b.Values[byAge[maxValues]].Oldest)
	for _, key := range byAge[maxValues:] {
		delete(b.Values, key)
	}
}

func (b *Backlog) skip(from int64) { b.Unseen, b.HasUnseen = min(b.Unseen, from), true }

// Add adds the backlog of other groups.
func (b *Backlog) Add(o *Backlog) {
	b.Rows, b.Oldest = b.Rows+o.Rows, min(b.Oldest, o.Oldest)
	for key, p := range o.Values {
		b.addPart(key, p)
	}
	if o.HasUnseen {
		b.skip(o.Unseen)
	}
}

// Settle makes Values true of the whole table, once all groups have been added.
func (b *Backlog) Settle() {
	b.trim()
	rest, uncounted := b.Rows, []string(nil)
	for key, p := range b.Values {
		switch {
		case p.Oldest > b.Unseen: // it may have an earlier entry
			delete(b.Values, key)
		case b.HasUnseen:
			b.Values[key] = Part{p.Rows, p.Oldest, false}
		case p.IsCounted:
			rest -= p.Rows
		default:
			uncounted = append(uncounted, key)
		}
	}
	if len(uncounted) == 1 { // the usual flood has all rows that the others do not have
		p := b.Values[uncounted[0]]
		b.Values[uncounted[0]] = Part{max(p.Rows, rest), p.Oldest, true}
	}
}

// Backlog measures a table in a group that this node leads. It returns nil if the table has no due index now.
func (s *Service) Backlog(ctx context.Context, g *replica.Group, table schema.TableID) (*Backlog, error) {
	index, ok := indexOf(s.opts.Catalog.View().TableByID(table), schema.DueIndex)
	if !ok {
		return nil, nil
	}
	b := NewBacklog()
	err := (&reader{opts: &s.opts, index: index, group: g}).read(ctx, func(s *snapshot) error {
		budget, shards := maxCounted, g.OwnShards(index.storage)
		for i, shard := range shards {
			read, err := s.count(shard.ID, b, budget/(len(shards)-i))
			if err != nil {
				return err
			}
			b.Rows, budget = b.Rows+shard.Rows, max(budget-read, 0)
		}
		return nil
	})
	if errors.Is(err, errTableChanged) {
		return nil, nil
	}
	b.trim()
	return b, err
}

// count adds the entries of a shard to b, and returns how many it has read.
func (s *snapshot) count(shard schema.ShardID, b *Backlog, budget int) (read int, _ error) {
	from, end := keys.Bounds(s.prefix(run{shard: shard}))
	s.seek(from, end)
	current, ofCurrent := "", 0
	for {
		key, _, ok, err := s.scanner.NextEntry()
		if !ok || err != nil {
			return read, err
		}
		at, by, _, err := s.index.split(key[keys.RowOffset:])
		if err = cmp.Or(err, s.ctx.Err()); err != nil {
			return read, err
		}
		if b.Oldest = min(b.Oldest, at); !s.index.hasBy {
			return read, nil
		}
		if read++; read > budget && !s.index.isByFirst {
			b.skip(at)
			return read, nil
		}
		if ofCurrent++; string(by) != current {
			current, ofCurrent = string(by), 1
		}
		name, err := s.index.valueKey(by)
		if err != nil {
			return read, err
		}
		skipsRest := s.index.isByFirst && (ofCurrent > maxCountedOfValue || read > budget)
		if b.addPart(name, Part{1, at, !skipsRest}); skipsRest {
			s.seek(keys.AppendAfter(nil, s.prefix(run{shard, current})), end)
		}
	}
}

// valueKey returns the key in Backlog.Values of an encoded due_by value.
func (x *dueIndex) valueKey(by []byte) (string, error) {
	d, _, err := keys.DecodeIndexed(by, x.byType, keys.Order{})
	if err != nil || d.Null {
		return "", err
	}
	return "=" + value.Text(x.byType, d, value.Default()), nil
}
