package join

import (
	"cmp"
	"math"
	"slices"
	"sync"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
)

// slot stands for a left row of a Search. It keeps the latest right row that is at or before its own time and
// after that of the key's previous slot. So each right row is compared with one slot, in whatever order it comes.
// A slot that stays empty has the partner of the previous one.
type slot struct {
	time, best int64
	row        uint32 // in the chunk
	found      uint32 // the row in partners.found whose time is best, or NoRow
}

// partners has the slots of a chunk. All its times are oriented, so that a partner is at or before its left row.
type partners struct {
	keys     *hash.Table // nil without keys
	flip     int64       // -1 for a join that looks ahead, whose times are complemented, and else 0
	isStrict bool
	kinds    []vector.Kind // of the right rows

	// added has the slots in the order of their rows, with the key in their field found.
	added []slot
	// The chosen slots of key k are slots[starts[k]:starts[k+1]], by time.
	slots  []slot
	starts []uint32

	mu      sync.Mutex // guards the fields below, and best and found of the slots, while workers offer rows
	found   *vector.Builder
	offered int
	isFull  bool // found is too large, so that further rows are ignored and the slots are incomplete
}

// instant returns an integer that is ordered like a row's time.
func instant(v *vector.Vector, row uint16) int64 {
	if v.Kind != vector.Float64 {
		return v.Int(int(row))
	}
	x := v.Float(int(row))
	if math.IsNaN(x) {
		return math.MaxInt64
	}
	return int64(math.Copysign(1, x)) * int64(math.Float64bits(math.Abs(x)))
}

func (p *partners) reset(keys []types.Type, right []vector.Kind, by physical.Asof) {
	p.added, p.kinds, p.found = p.added[:0], right, vector.NewBuilder(right...)
	p.isStrict = by == physical.Before || by == physical.After
	if by == physical.AtOrAfter || by == physical.After {
		p.flip = -1
	}
	if len(keys) > 0 {
		p.keys = hash.New(keys)
	}
}

// add adds the slot of a left row, whose time is not yet oriented.
func (p *partners) add(key uint32, time int64, row uint32) {
	if time ^= p.flip; p.isStrict {
		if time == math.MinInt64 {
			return
		}
		time--
	}
	if len(p.added) == cap(p.added) {
		p.added = slices.Grow(p.added, len(p.added)) // append alone would copy a large chunk five times
	}
	p.added = append(p.added, slot{time: time, row: row, found: key})
}

// bytes returns the memory of the slots, of their keys and of the right rows.
func (p *partners) bytes() int64 {
	const bytesPerSlot = 3*24 + 4 // with room to grow, the chosen copy, and the row's partner
	n := bytesPerSlot*int64(len(p.added)) + p.found.Bytes()
	if p.keys != nil {
		n += p.keys.Bytes()
	}
	return n
}

// expectedBytes is bytes with a guess for the right rows.
func (p *partners) expectedBytes() int64 {
	const bytesPerValue = 16
	return p.bytes() + bytesPerValue*int64(len(p.added)*len(p.kinds))
}

// choose makes empty slots for the rows [from, to) of the chunk, in the order of key and time. The rows of a key
// are often in the order of time already.
func (p *partners) choose(from, to int) {
	slotsBefore := func(row int) int {
		n, _ := slices.BinarySearchFunc(p.added, row, func(s slot, row int) int { return int(s.row) - row })
		return n
	}
	chosen := p.added[slotsBefore(from):slotsBefore(to)]
	p.found, p.isFull = vector.NewBuilder(p.kinds...), false
	keys := 1
	if p.keys != nil {
		keys = p.keys.Len()
	}
	p.starts = make([]uint32, keys+1)
	for _, s := range chosen {
		p.starts[s.found+1]++
	}
	for k := range keys {
		p.starts[k+1] += p.starts[k]
	}
	next := slices.Clone(p.starts)
	p.slots = slices.Grow(p.slots[:0], len(chosen))[:len(chosen)]
	for _, s := range chosen {
		p.slots[next[s.found]] = slot{time: s.time, row: s.row, found: vector.NoRow}
		next[s.found]++
	}
	for k := range keys {
		slices.SortFunc(p.slots[p.starts[k]:p.starts[k+1]], func(a, b slot) int { return cmp.Compare(a.time, b.time) })
	}
}

// assign sets, for each left row that has a partner, the partner's row in found.
func (p *partners) assign(matched []uint32) {
	for k := range len(p.starts) - 1 {
		found := uint32(vector.NoRow)
		for _, s := range p.slots[p.starts[k]:p.starts[k+1]] {
			if s.found != vector.NoRow {
				found = s.found
			}
			matched[s.row] = found
		}
	}
}

// compact drops the right rows that better ones have replaced.
func (p *partners) compact() error {
	var kept []uint32
	for i := range p.slots {
		if s := &p.slots[i]; s.found != vector.NoRow {
			kept, s.found = append(kept, s.found), uint32(len(kept))
		}
	}
	return p.found.Keep(kept)
}

// offerer passes the right rows of one worker to the slots.
type offerer struct {
	partners *partners
	keys     *hash.Table // a finder in partners.keys
	from, to int64       // rows outside these times do not count

	// cursors has, by key, the slot of its previous row. The next row usually belongs to that or a near one.
	cursors []uint32
	ids     []uint32
	some    []uint16
	offers  []offer
	taken   []uint32
}

type offer struct {
	time      int64
	slot, row uint32
}

// offer takes a batch, on which cols are the time and the keys. It calls grown when it has kept rows.
func (w *offerer) offer(b *vector.Batch, cols []*vector.Vector, grown func() error) error {
	p := w.partners
	rows := vector.Rows{N: b.Len, Sel: notNull(cols, b.Rows(), &w.some)}
	if len(rows.Sel) == 0 {
		return nil
	}
	if w.cursors == nil {
		w.cursors = slices.Clone(p.starts)
	}
	if len(w.ids) < b.Len {
		w.ids = make([]uint32, b.Len)
	}
	if w.keys != nil {
		if err := w.keys.Find(w.ids, cols[1:], rows); err != nil {
			return err
		}
	}
	w.locate(cols[0], rows.Sel)

	p.mu.Lock()
	defer p.mu.Unlock()
	if p.isFull {
		return nil
	}
	p.offered, w.taken = p.offered+len(rows.Sel), w.taken[:0]
	first := uint32(p.found.Len())
	for _, o := range w.offers {
		s := &p.slots[o.slot]
		switch {
		case s.found != vector.NoRow && !p.replaces(o.time, s.best):
		case s.found != vector.NoRow && s.found >= first: // it has a row of this batch, which is not copied yet
			s.best, w.taken[s.found-first] = o.time, o.row
		default:
			s.best, s.found = o.time, first+uint32(len(w.taken))
			w.taken = append(w.taken, o.row)
		}
	}
	if len(w.taken) == 0 {
		return nil
	}
	if err := p.found.AppendRows(b.Cols, w.taken); err != nil {
		return err
	}
	if p.found.Len() > 2*len(p.slots) {
		if err := p.compact(); err != nil {
			return err
		}
	}
	return grown()
}

// replaces reports whether a right row is a better partner than one that came before it. Of rows at one time, a
// join that looks back takes the last, and one that looks ahead the first.
func (p *partners) replaces(time, best int64) bool { return time > best || time == best && p.flip == 0 }

// locate fills offers with the slots of some right rows. Of neighbours with one slot it keeps the better.
func (w *offerer) locate(times *vector.Vector, sel []uint16) {
	p, offers := w.partners, w.offers[:0]
	isPlain := times.Kind == vector.Int64 && times.Form == vector.Flat
	// The last offer is for the times in (after, upTo] of this key.
	key, after, upTo := hash.None, int64(0), int64(0)
	for _, r := range sel {
		var time int64
		if isPlain {
			time = times.I64[r] ^ p.flip
		} else {
			time = instant(times, r) ^ p.flip
		}
		id := w.ids[r]
		if id == hash.None || time < w.from || time > w.to {
			continue
		}
		if id == key && time > after && time <= upTo {
			if last := &offers[len(offers)-1]; p.replaces(time, last.time) {
				last.time, last.row = time, uint32(r)
			}
			continue
		}
		at, ok := w.slotOf(id, time)
		if !ok {
			continue
		}
		offers = append(offers, offer{time, at, uint32(r)})
		if key, after, upTo = id, math.MinInt64, p.slots[at].time; at > p.starts[id] {
			after = p.slots[at-1].time
		}
	}
	w.offers = offers
}

// slotOf returns the first slot of a key that is at or after a time.
func (w *offerer) slotOf(key uint32, time int64) (at uint32, ok bool) {
	p := w.partners
	lo, hi := p.starts[key], p.starts[key+1]
	if lo == hi || p.slots[hi-1].time < time {
		return 0, false
	}
	// The answer is in [lo, hi]. The cursor's neighbours narrow that, and a binary search does the rest.
	hi--
	cursor := w.cursors[key]
	for _, guess := range [...]uint32{cursor, cursor + 1, cursor - 1} {
		switch {
		case guess < lo || guess >= hi:
		case p.slots[guess].time < time:
			lo = guess + 1
		default:
			hi = guess
		}
	}
	for lo < hi {
		if middle := (lo + hi) / 2; p.slots[middle].time < time {
			lo = middle + 1
		} else {
			hi = middle
		}
	}
	w.cursors[key] = lo
	return lo, true
}
