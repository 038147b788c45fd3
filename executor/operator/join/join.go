package join

import (
	"errors"
	"slices"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/executor/operator/filter"
	"github.com/dejaq/fasti/executor/operator/sort"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
)

// Join is the operator: it reads the left side against a Build.
type Join struct {
	matches
	left  op.Operator
	build *Build
	owned bool // the Build is this operator's alone
	// keepsBuild is set by KeepBuild.
	keepsBuild bool
	keys       *compute.Program // of the left side; nil without keys
	asof       physical.Asof
	time       *compute.Program // of the left side; nil without asof
	// tolerance tests the nearest right row, over the columns of both sides; nil for none.
	tolerance *compute.Program

	ownTable hash.Table // the memory of table

	ready  bool
	table  *hash.Table // the Build's, to look up in
	wild   *wild
	finder *sort.Finder // of the Build's times; nil without asof
	search *rangeSearch // nil unless the Build has a rangeIndex

	// Of the left batch in work.
	some  []uint16         // buffer of rows without NULL keys
	timed []uint16         // buffer of rows without NULL times
	ids   []uint32         // keys of its rows; with asof places of their partners
	equal []*vector.Vector // their values
	row   int              // of sel: the next to pair
	match int              // of its matches: the next to pair
	only  [1]uint32        // what partners returns of a key that occurs once

	ends  []uint32 // where the lists of the keys end after dropMatched; nil before
	tail  int      // next right row to look at when the left side is done
	ended bool

	paired int // how many rows of the result have a right side

	parted      op.Operator // joins buckets; nil if the right side is in one table
	leftFigures []op.Figure // of the left buckets, in the Join that has finished them
}

// New returns the join of left, and the right side that build reads; owned says
// that nobody else uses build.
func New(left op.Operator, build *Build, owned bool, n *physical.Join) (*Join, error) {
	j := &Join{matches: matches{kind: n.Kind, result: n.Only}, left: left, build: build, owned: owned, asof: n.Asof}
	l, r := fieldTypes(n.Left), fieldTypes(n.Right)
	j.pairs = newPairWindow(l, r)
	if n.Kind == physical.Inner || n.Kind == physical.Left {
		j.pairs.twins = twins(n)
	}
	var err error
	if len(n.LeftKeys) > 0 {
		if j.keys, err = compute.Compile(n.LeftKeys, l); err != nil {
			return nil, err
		}
	}
	both := slices.Concat(l, r)
	if n.Asof != physical.NotAsof {
		return j, j.compileAsof(n, l, both)
	}
	if len(n.Residual) > 0 {
		j.residual, err = compute.CompileFilter(n.Residual, both)
	}
	return j, err
}

func fieldTypes(n physical.Node) []types.Type { return physical.Types(n.Fields()) }

// AwaitLeftRow makes the join read its right side only after the left side has returned a row.
func (j *Join) AwaitLeftRow() { j.left = &lookahead{Operator: j.left} }

// KeepBuild makes Close leave the Build open if it IsInMemory, so that other left rows can be joined with it.
// The caller closes it in the end. The join must have no Feed, and must not filter its left scans.
func (j *Join) KeepBuild() { j.keepsBuild = true }

func (j *Join) isBuildKept() bool { return j.keepsBuild && j.build.IsInMemory() }

// Open opens both sides.
func (j *Join) Open(q *op.Context) error {
	j.q = q
	if err := j.build.Open(q); err != nil {
		return err
	}
	if j.owned { // else who shares the Build has opened the scans
		var err error
		if q, err = j.build.Feed(q); err != nil {
			return err
		}
	}
	return j.left.Open(q)
}

// Next returns the next rows.
func (j *Join) Next() (*vector.Batch, error) {
	if !j.ready {
		if err := j.start(); err != nil {
			return nil, err
		}
	}
	for !j.ended {
		if err := j.q.Check(); err != nil {
			return nil, err
		}
		if j.batch == nil {
			b, err := j.left.Next()
			if err != nil {
				return nil, err
			}
			if b == nil {
				j.ended = true
				break
			}
			if err := j.take(b); err != nil {
				return nil, err
			}
		}
		out, err := j.step()
		if out != nil || err != nil {
			return out, err
		}
	}
	if j.parted != nil {
		b, err := j.parted.Next()
		return b, j.q.Explain(err)
	}
	return j.rest()
}

// start reads the right side.
func (j *Join) start() error {
	j.ready = true
	if left, ok := j.left.(*lookahead); ok {
		if found, err := left.peek(); !found || err != nil {
			j.ended = true
			return err
		}
	}
	if err := j.build.Read(j.q); err != nil {
		return j.fail(err)
	}
	b := j.build
	if b.parts != nil {
		return j.q.Explain(j.divide())
	}
	if b.table != nil {
		j.table = b.table.FinderIn(&j.ownTable)
	}
	if b.times != nil {
		j.finder = b.times.values.Finder()
	}
	if b.wild != nil {
		j.wild = b.wild.fork()
	}
	if b.ranges != nil {
		var err error
		if j.search, err = newRangeSearch(b.ranges, b.node); err != nil {
			return err
		}
	}
	if j.kind == physical.Right || j.kind == physical.Full {
		j.seenRight = make([]uint64, (b.rows.Len()+63)/64)
	}
	// Nothing can come of an empty right side here, nor of NOT IN with a NULL.
	switch j.kind {
	case physical.Inner, physical.Right, physical.Semi:
		j.ended = b.matchesNothing()
	default:
		j.ended = b.ExcludesAll()
	}
	return nil
}

// take begins a left batch: finds the keys of its rows.
func (j *Join) take(b *vector.Batch) error {
	j.begin(b)
	j.row, j.match = 0, 0
	if (j.table != nil || j.finder != nil) && len(j.ids) < b.Len {
		// The buffers follow the batches, because a short query would spend more time on clearing
		// those for full batches than on its rows.
		j.q.Pool.Put(j.ids)
		j.ids = j.q.Pool.Get(b.Len)
		j.ids = j.ids[:cap(j.ids)]
	}
	if b.Sel != nil && j.ids != nil {
		clear(j.ids[:b.Len]) // rows that do not count may be paired with any row
	}
	if j.keys != nil {
		if err := j.find(b); err != nil {
			return err
		}
	}
	if j.finder != nil {
		return j.nearest(b)
	}
	if j.search != nil {
		j.search.begin(j.q, b, j.ids)
	}
	return nil
}

// find finds the keys of a left batch.
func (j *Join) find(b *vector.Batch) error {
	keys, err := j.keys.Run(j.q, b)
	if err != nil {
		return err
	}
	j.equal = keys
	if j.wild != nil {
		return j.wild.find(keys, b.Rows())
	}
	some := notNull(keys, b.Rows(), &j.some)
	if len(some) < len(j.sel) && j.kind == physical.AntiNull && j.build.count > 0 {
		// NULL NOT IN (something) is NULL: as good as found.
		for _, r := range j.sel {
			j.seen[r>>6] |= 1 << (r & 63)
		}
		for _, r := range some {
			j.seen[r>>6] &^= 1 << (r & 63)
		}
	}
	if err := j.table.Find(j.ids, keys, vector.Rows{N: b.Len, Sel: some}); err != nil {
		return err
	}
	setOthers(j.ids, j.sel, some, hash.None)
	return nil
}

// step does the next piece of work on the left batch, and returns what comes of
// it; nil is no end.
func (j *Join) step() (*vector.Batch, error) {
	switch {
	case j.kind >= physical.Semi && j.residual == nil && j.keys != nil && j.wild == nil:
		return j.exists(), nil
	case j.kind == physical.Semi && j.residual == nil && j.keys == nil: // start has found a right row, which suits all
		b := j.batch
		j.batch = nil
		return b, nil
	case j.finder != nil, j.kind <= physical.Left && j.residual == nil && j.build.unique():
		return j.beside(), nil
	}
	n, err := j.pair()
	switch {
	case err != nil:
		return nil, err
	case n == 0:
		return j.finish(), nil
	}
	return j.emit(j.rightColumns(n))
}

// exists returns the left rows that have a partner, or those that have none: keys
// alone decide.
func (j *Join) exists() *vector.Batch {
	b := j.batch
	j.batch = nil
	n := 0
	j.rows = slices.Grow(j.rows[:0], len(j.sel))[:len(j.sel)]
	for _, r := range j.sel {
		found := j.ids[r] != hash.None || j.seen[r>>6]>>(r&63)&1 != 0
		j.rows[n] = r
		if found == (j.kind == physical.Semi) {
			n++
		}
	}
	return filter.Narrow(b, j.rows[:n], &j.narrow, &j.dense)
}

// beside puts the right columns beside the left batch: each row has at most one
// partner, and numbers of keys are those of rows.
func (j *Join) beside() *vector.Batch {
	b := j.batch
	j.batch = nil
	rights := j.ids[:b.Len]
	if j.finder != nil {
		for _, r := range j.sel {
			if rights[r] != hash.None {
				rights[r] = j.build.list[rights[r]]
			}
		}
	}
	sel := j.partnered(rights)
	all := len(sel) == len(j.sel)
	switch {
	case len(sel) == 0 && j.kind == physical.Inner:
		return nil
	case len(sel) == 0:
		return j.pairs.leftOnly(b)
	case j.kind == physical.Left:
		sel = j.sel
	case !all:
		for _, r := range j.sel {
			if rights[r] == hash.None {
				rights[r] = 0 // does not count any more
			}
		}
	}
	if len(sel)*filter.DenseBelow <= b.Len {
		// Few are left: pairs, dense.
		j.lefts, j.rights = j.lefts[:0], j.rights[:0]
		for _, r := range sel {
			j.lefts = append(j.lefts, uint32(r))
			j.rights = append(j.rights, rights[r])
		}
		return j.pairs.gather(b.Cols, j.lefts, j.rightColumns(len(sel)), j.rights)
	}
	out := j.pairs.beside(b.Cols, j.rightColumns(len(sel)), rights, j.equal, all || j.kind == physical.Inner)
	if len(sel) < b.Len {
		out.Sel = sel
	}
	return out
}

// partnered returns the left rows that have a partner.
func (j *Join) partnered(rights []uint32) []uint16 {
	if len(j.sel) == len(rights) && !vector.HasNoRow(rights) {
		return j.sel
	}
	n := 0
	j.kept = slices.Grow(j.kept[:0], len(j.sel))[:len(j.sel)]
	for _, r := range j.sel {
		j.kept[n] = r
		if rights[r] != hash.None {
			n++
		}
	}
	return j.kept[:n]
}

// pair collects the next pairs of the left batch, at most as many as a batch
// holds, and returns their number. Rows of which one partner is enough are not
// paired again once they have it.
func (j *Join) pair() (int, error) {
	j.lefts, j.rights = j.lefts[:0], j.rights[:0]
	room, looked := j.q.BatchRows, 0
	if j.search != nil && j.search.active {
		j.search.pair(&j.matches, room)
		return len(j.lefts), nil
	}
	for ; j.row < len(j.sel) && room > 0; j.row, j.match = j.row+1, 0 {
		r := j.sel[j.row]
		if j.kind >= physical.Semi && j.seen[r>>6]>>(r&63)&1 != 0 {
			continue
		}
		if looked >= op.CheckRows {
			looked = 0
			if err := j.q.Check(); err != nil {
				return 0, err
			}
		}
		if j.table == nil {
			if j.every(r, &room) {
				break
			}
			continue
		}
		var all []uint32
		if j.wild == nil {
			if j.result != physical.AllRows && j.match == 0 {
				j.dropMatched(j.ids[r])
			}
			all = j.partners(j.ids[r])
		} else {
			if j.match == 0 {
				looked += j.wild.search(r, j.residual == nil)
			}
			all = j.wild.found
		}
		n := min(len(all)-j.match, room)
		for _, m := range all[j.match : j.match+n] {
			j.lefts = append(j.lefts, uint32(r))
			j.rights = append(j.rights, m)
		}
		room -= n
		if j.match += n; j.match < len(all) {
			break
		}
	}
	return len(j.lefts), nil
}

// partners returns the right rows of a key.
func (j *Join) partners(key uint32) []uint32 {
	switch b := j.build; {
	case key == hash.None:
		return nil
	case b.starts == nil:
		j.only[0] = key
		return j.only[:]
	case j.ends != nil:
		return b.list[b.starts[key]:j.ends[key]]
	default:
		return b.list[b.starts[key]:b.starts[key+1]]
	}
}

// every pairs a left row with every right row. It returns true when the room is used up before
// the end.
func (j *Join) every(r uint16, room *int) (more bool) {
	n := j.build.rows.Len()
	for ; j.match < n; j.match++ {
		if *room == 0 {
			return true
		}
		j.lefts = append(j.lefts, uint32(r))
		j.rights = append(j.rights, uint32(j.match))
		*room--
	}
	return false
}

// rest returns the right rows without a partner of Right and Full, when the left
// side is done. For physical.Matched it returns those with a partner instead.
func (j *Join) rest() (*vector.Batch, error) {
	if j.seenRight == nil || j.build.rows == nil {
		return nil, nil
	}
	if err := j.q.Check(); err != nil {
		return nil, err
	}
	j.rights = j.rights[:0]
	for n := j.build.rows.Len(); j.tail < n && len(j.rights) < j.q.BatchRows; j.tail++ {
		if j.isMatched(uint32(j.tail)) == (j.result == physical.Matched) {
			j.rights = append(j.rights, uint32(j.tail))
		}
	}
	if len(j.rights) == 0 {
		return nil, nil
	}
	return j.pairs.rightOnly(j.build.rows.Columns(), j.rights), nil
}

// Figures returns the memory and the disk that the right side took, and the disk
// of the left one.
func (j *Join) Figures() []op.Figure {
	return append(j.build.figures(), j.leftFigures...)
}

// Close closes the left side, and the Build when it is owned.
func (j *Join) Close() error {
	if j.ready {
		j.q.Pool.Put(j.ids)
		j.ids, j.ready = nil, false
	}
	err := j.left.Close()
	if j.parted != nil {
		err = errors.Join(err, j.parted.Close())
	}
	j.rewind()
	if j.owned && !j.isBuildKept() {
		err = errors.Join(err, j.build.Close())
	}
	return err
}
