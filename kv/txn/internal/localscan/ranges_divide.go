package localscan

import (
	"bytes"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
)

const (
	// minDividedShards is the number of shards from which an ordered scan divides a range.
	minDividedShards = 64
	// firstNearShards is in about how many shards with summaries the first part of a divided range lies. The
	// rest is divided again, and each part lies in nearGrowth times as many shards as the one before.
	firstNearShards, nearGrowth = 8, 3
)

// divide cuts the only range of f in two, so that its first keys in an order lie in few shards. It keeps the
// seeks for that part in f, and returns those for the rest. It returns nil if the range stays whole.
//
// Most ordered scans stop after a few rows. They then need no units and no streams for the other shards.
func (f *seeks) divide(desc bool) (rest *seeks) {
	nearShards := max(f.near, firstNearShards)
	if len(f.ranges) != 1 || len(f.all) < max(minDividedShards, 2*nearShards) || f.ranges[0].isPoint {
		return nil
	}
	whole := f.ranges[0]
	column := len(whole.ends) - 1 // the first with several values
	isBefore := func(a, b []byte) bool {
		c := bytes.Compare(a, b)
		return c != 0 && c < 0 != desc
	}
	// start returns the value at which a shard's keys begin in the order, or nil if that is not known.
	start := func(at seek) []byte {
		m := f.summaries[at.shard]
		switch {
		case m == nil || column >= len(m.Columns):
			return nil
		case desc:
			return m.Columns[column].Max
		}
		return m.Columns[column].Min
	}
	// nearest has the first starts, in order. Keys usually rise with time, so a scan forward through the shards
	// finds the lowest early, and one backward the highest.
	nearest := make([][]byte, 0, nearShards+1)
	for i := range f.all {
		if desc {
			i = len(f.all) - 1 - i
		}
		value := start(f.all[i])
		if value == nil || len(nearest) == nearShards && !isBefore(value, nearest[nearShards-1]) {
			continue
		}
		at := len(nearest)
		for at > 0 && isBefore(value, nearest[at-1]) {
			at--
		}
		nearest = slices.Insert(nearest, at, value)[:min(len(nearest)+1, nearShards)]
	}
	if len(nearest) < nearShards {
		return nil
	}
	edge := nearest[nearShards-1]
	prefix := slices.Concat(whole.from[:whole.ends[column]], edge)
	cut := keys.AppendEnd(prefix)
	if desc {
		cut = keys.AppendAfter(nil, prefix)
	}
	if bytes.Compare(cut, whole.from) <= 0 || bytes.Compare(cut, whole.to) >= 0 || !bytes.HasPrefix(cut, whole.from[:whole.ends[column]]) {
		return nil
	}
	first, second := whole, whole
	if desc {
		first.from, second.to = cut, cut
	} else {
		first.to, second.from = cut, cut
	}
	rest = &seeks{ranges: []keyRange{second}, shards: f.shards, summaries: f.summaries, all: f.all, near: nearShards * nearGrowth}
	f.ranges, f.all = []keyRange{first}, nil
	for _, at := range rest.all {
		if value := start(at); value == nil || isBefore(value, edge) {
			f.all = append(f.all, at)
		}
	}
	return rest
}
