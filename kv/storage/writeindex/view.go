package writeindex

import (
	"bytes"
	"math"
	"slices"
	"sort"
)

// newest sorts before every write of a key, and oldest after them.
const newest, oldest Position = math.MaxUint64, 0

// View is the newest write of each key at one position. The zero View is empty. The keys and values
// that it returns never change.
type View struct {
	spans []span
	at    Position
}

// Runs returns how many runs a search visits. It is 0 only if the view has no writes.
func (v View) Runs() int { return len(v.spans) }

// End returns the position up to which the view has all writes.
func (v View) End() Position {
	if len(v.spans) == 0 {
		return oldest
	}
	return min(v.spans[len(v.spans)-1].last, v.at)
}

// Since returns a view that has every key which was written after a position. It may have others too.
func (v View) Since(at Position) View {
	for len(v.spans) > 0 && min(v.spans[0].last, v.at) <= at {
		v.spans = v.spans[1:]
	}
	return v
}

func (v View) cursor(s span) cursor { return cursor{run: s.run, limit: min(s.last, v.at)} }

// Get returns the value of a key, which is empty if the key was deleted.
func (v View) Get(key []byte) (value []byte, found bool, err error) {
	for _, s := range slices.Backward(v.spans) {
		c := v.cursor(s)
		if c.seek(key, c.limit); c.err != nil {
			return nil, false, c.err
		}
		if c.isAt(key) {
			return c.value, true, nil
		}
	}
	return nil, false, nil
}

// Scan calls visit for each key in [from, to), including deleted keys, until visit returns false.
func (v View) Scan(from, to []byte, descending bool, visit func(key, value []byte) bool) error {
	cursors, direction := make([]cursor, len(v.spans)), 1
	if descending {
		direction = -1
	}
	for i, s := range v.spans {
		if cursors[i] = v.cursor(s); descending {
			cursors[i].seekVisibleBefore(to)
		} else {
			cursors[i].seek(from, newest)
			cursors[i].skipInvisible()
		}
	}
	for {
		// Among equal keys the last cursor wins, because it belongs to the newest run.
		var best *cursor
		for i := range cursors {
			c := &cursors[i]
			if c.err != nil {
				return c.err
			}
			if c.valid && (best == nil || direction*bytes.Compare(c.key, best.key) <= 0) {
				best = c
			}
		}
		if best == nil || bytes.Compare(best.key, from) < 0 || bytes.Compare(best.key, to) >= 0 || !visit(best.key, best.value) {
			return nil
		}
		key := best.key
		for i := range cursors {
			switch c := &cursors[i]; {
			case !c.isAt(key):
			case descending:
				c.seekVisibleBefore(key)
			default:
				c.nextVisibleKey()
			}
		}
	}
}

// cursor is a place in a run. Entries are visible if their positions are at most limit.
type cursor struct {
	entry
	valid bool
	err   error

	run           *run
	limit         Position
	block         block
	number, index int // of the block in the run, and of the entry in the block
}

func (c *cursor) isAt(key []byte) bool { return c.valid && bytes.Equal(c.key, key) }

// load makes a block the current one. It returns false if the run has no such block.
func (c *cursor) load(number int) bool {
	if c.valid = c.err == nil && number >= 0 && number < len(c.run.blocks); c.valid && (c.block == nil || number != c.number) {
		c.block, c.err = c.run.readBlock(number)
		c.number, c.valid = number, c.err == nil
	}
	return c.valid
}

// moveTo moves to an entry of a block. The index after its last entry stands for the next block's first.
func (c *cursor) moveTo(number, index int) {
	if c.load(number) && index == c.block.count() {
		index = 0
		c.load(number + 1)
	}
	if c.valid {
		c.entry, c.index = c.block.entry(index), index
	}
}

func (c *cursor) next() { c.moveTo(c.number, c.index+1) }

// seekBefore moves to the last entry that sorts before a write.
func (c *cursor) seekBefore(key []byte, at Position) {
	target, blocks := entry{key: key, at: at}, c.run.blocks
	if c.load(sort.Search(len(blocks), func(i int) bool { return compareEntries(blocks[i].first, target) >= 0 }) - 1) {
		c.moveTo(c.number, sort.Search(c.block.count(), func(i int) bool { return compareEntries(c.block.entry(i), target) >= 0 })-1)
	}
}

// seek moves to the first entry that does not sort before a write.
func (c *cursor) seek(key []byte, at Position) {
	if c.seekBefore(key, at); c.valid {
		c.next()
	} else {
		c.moveTo(0, 0)
	}
}

func (c *cursor) skipInvisible() {
	for c.valid && c.at > c.limit {
		c.seek(c.key, c.limit)
	}
}

func (c *cursor) nextVisibleKey() {
	key := c.key
	if c.next(); c.isAt(key) {
		c.seek(key, oldest) // a row that is updated in a loop has too many writes to step over
	}
	c.skipInvisible()
}

// seekVisibleBefore moves to the newest visible write of the last key before a bound.
func (c *cursor) seekVisibleBefore(bound []byte) {
	// seekBefore finds the oldest write of a key. If that is invisible, all of the key's writes are.
	for c.seekBefore(bound, newest); c.valid && c.at > c.limit; {
		c.seekBefore(c.key, newest)
	}
	if c.valid {
		c.seek(c.key, c.limit)
	}
}
