package txn

import (
	"cmp"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// sortedPart is which part of the size of the cache the sorted writes of all transactions may take, and
	// a piece more.
	sortedPart = 16
	// entryBytes is what a write takes there beside its key and its value.
	entryBytes = 48
	// sortWrites and sortBytes bound what one piece may be when its parts are unpacked; a scan begins no other
	// when it has sorted a quarter of that.
	sortWrites = 128 << 10
	sortBytes  = 2 * maxRow
)

// sortedWrites has the older writes of a list to one table in the order of their keys. Statements search them
// there and walk through the newer ones only: else a transaction of many statements would take time by the
// square of their number. Runs never change, and each has more than twice the writes of the next: the
// logarithmic method of Bentley and Saxe, "Decomposable searching problems I", 1980.
type sortedWrites struct {
	runs  []sortedRun // oldest first; scans keep the slice, so it is replaced when it changes
	walks int         // through the newer writes, since some were sorted
	stuck bool        // at a piece that is too large: it and all behind it are walked through
}

// sortedRun has the newest write of each row and entry from the end of the run before it.
type sortedRun struct {
	*mvcc.Overlay // nil without writes

	end    position
	writes int
	bytes  int64 // of DB.sorted
}

// position is a place in a list between two blocks: behind so many bytes of a piece.
type position struct{ piece, offset int }

func (p position) after(q position) bool {
	return cmp.Or(cmp.Compare(p.piece, q.piece), cmp.Compare(p.offset, q.offset)) > 0
}

// end returns where the writes begin that are not sorted.
func (s *sortedWrites) end() position {
	if len(s.runs) == 0 {
		return position{}
	}
	return s.runs[len(s.runs)-1].end
}

// take sorts the parts of w, as far as there is memory for it, and has w search them instead.
func (s *sortedWrites) take(w *written) error {
	db := w.list.txn.db
	most := db.opts.Data.CacheBytes() / sortedPart
	writes, bytes := 0, 0
	for ; len(w.parts) > 0 && !s.stuck && db.sorted.Load() < most; w.parts = w.parts[1:] {
		if writes > sortWrites/4 || bytes > sortBytes/4 {
			break // the next scan goes on
		}
		p := &w.parts[0]
		var all gathered
		err := w.walk(p, nil, nil, leastShard, greatestShard, func(key []byte, k *mvcc.Write) bool {
			all.add(key, all.keep(k.Value))
			s.stuck = len(all.entries) > sortWrites || all.bytes > sortBytes
			return !s.stuck
		})
		if err != nil {
			return err
		}
		if s.stuck {
			break
		}
		writes, bytes = writes+len(all.entries), bytes+all.bytes
		r := sortedRun{end: position{p.chunk, p.end}, writes: len(all.entries), bytes: int64(all.bytes + entryBytes*cap(all.entries))}
		if r.Overlay = all.overlay(); p.end == 0 {
			r.end.piece++
		}
		db.sorted.Add(r.bytes)
		s.push(r)
	}
	if len(w.parts) == 0 {
		if s.walks = 0; w.list.seen.after(s.end()) { // the rest is of other tables
			s.push(sortedRun{end: w.list.seen})
		}
	}
	w.runs = s.runs
	return nil
}

// push adds the newest run.
func (s *sortedWrites) push(r sortedRun) {
	n := len(s.runs)
	for ; n > 0 && s.runs[n-1].writes <= 2*r.writes; n-- {
		old := &s.runs[n-1]
		r = sortedRun{r.Over(old.Overlay), r.end, r.writes + old.writes, r.bytes + old.bytes}
	}
	s.runs = append(slices.Clip(s.runs[:n]), r)
}

// unsort drops the runs that have writes behind a position.
func (l *list) unsort(at position) {
	for _, s := range l.sorted {
		for s.end().after(at) {
			n := len(s.runs) - 1
			l.txn.db.sorted.Add(-s.runs[n].bytes)
			s.runs = slices.Clone(s.runs[:n])
		}
	}
}

// All shards lie between these.
var (
	leastShard    = schema.ShardID{Start: math.MinInt64}
	greatestShard = schema.ShardID{Table: math.MaxUint32, Start: math.MaxInt64, Partition: math.MaxUint16, Sequence: math.MaxUint16}
)
