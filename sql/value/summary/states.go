package summary

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// State is the state of an aggregate for one group. The zero value of each implementation is empty.
type State interface {
	// AppendState appends an encoding for MergeState. It is never stored.
	AppendState(dst []byte) []byte
	// MergeState adds the input of another state of the same type.
	MergeState(b []byte) error
	// AppendResult appends the summary, or nothing if the result is NULL.
	AppendResult(dst []byte) ([]byte, error)
	// Bytes returns the memory that the state holds outside itself.
	Bytes() int64
}

// StatsState is the state of stats_agg and of its rollup. Its input may come in any order.
type StatsState struct{ stats Stats }

// AddNull notes a row with a NULL. A group of such rows has a summary of no values, and not NULL.
func (s *StatsState) AddNull(k Kind) { s.stats.Kind = k }

// Add adds a value.
func (s *StatsState) Add(x float64) { s.stats.Merge(&Stats{Kind: Stats1D, N: 1, X: momentsOf(x)}) }

// AddPair adds a pair of values.
func (s *StatsState) AddPair(y, x float64) {
	o := Stats{Kind: Stats2D, N: 1, X: momentsOf(x), Y: momentsOf(y)}
	o.Sxy = o.X.M2 + o.Y.M2 // 0, or NaN if a value is not finite
	s.stats.Merge(&o)
}

// AppendState appends the summary, or nothing if there were no rows.
func (s *StatsState) AppendState(dst []byte) []byte {
	if s.stats.Kind == 0 {
		return dst
	}
	return s.stats.Append(dst)
}

// MergeState adds a state or a summary.
func (s *StatsState) MergeState(b []byte) error { return mergeEncoded(b, DecodeStats, s.stats.Merge) }

// AppendResult implements State.
func (s *StatsState) AppendResult(dst []byte) ([]byte, error) { return s.AppendState(dst), nil }

// Bytes implements State.
func (*StatsState) Bytes() int64 { return 0 }

// fault is a reason why input cannot be merged. A state remembers it and fails only when its result
// is requested, because a window function also merges states across partitions and never reads them.
type fault = int64

const (
	noFault fault = iota
	overlap
	mixedMethods
	mixedStates
)

func faultError(f fault) error {
	switch f {
	case mixedStates:
		return sqlerr.New(sqlerr.InvalidParameterValue, "cannot combine states that are texts with states that are integers")
	case mixedMethods:
		return sqlerr.New(sqlerr.InvalidParameterValue, "cannot combine time weights of different methods")
	}
	return sqlerr.New(sqlerr.InvalidParameterValue, "cannot combine summaries whose time ranges overlap").
		WithHint("Group or partition by the series, and order a window by time.")
}

// Chain is the state of a rollup of series. Each summary must be later than all before it, or earlier.
type Chain struct {
	series Series
	fault  fault
}

// Add adds an encoded summary.
func (c *Chain) Add(b []byte) error {
	o, err := DecodeSeries(b)
	if err == nil {
		c.add(o)
	}
	return err
}

func (c *Chain) add(o Series) {
	switch s := &c.series; {
	case o.N == 0:
	case s.N > 0 && s.Kind != o.Kind:
		c.fault = mixedMethods
	case s.N == 0 || s.Last.Time < o.First.Time:
		s.extend(&o)
	case o.Last.Time < s.First.Time:
		o.extend(s)
		*s = o
	default:
		c.fault = overlap
	}
}

func (c *Chain) code(k *coder) {
	k.int(&c.fault)
	c.series.code(k)
}

// AppendState implements State.
func (c *Chain) AppendState(dst []byte) []byte {
	k := coder{b: dst}
	c.code(&k)
	return k.b
}

// MergeState implements State.
func (c *Chain) MergeState(b []byte) error {
	var o Chain
	k := coder{b: b, reading: true}
	if o.code(&k); !k.complete() {
		return invalid()
	}
	c.fault = max(c.fault, o.fault)
	c.add(o.series)
	return nil
}

// AppendResult implements State.
func (c *Chain) AppendResult(dst []byte) ([]byte, error) {
	switch {
	case c.fault != noFault:
		return nil, faultError(c.fault)
	case c.series.N == 0:
		return dst, nil
	}
	return c.series.Append(dst), nil
}

// Bytes implements State.
func (*Chain) Bytes() int64 { return 0 }

// Run is the state of an aggregate whose points come in ascending or descending order of time.
//
// Of several points at one time, only the least value counts, so that the result does not depend on
// their order. The points at the two ends may still be replaced for that reason, and are therefore
// kept out of the summary of the others.
type Run struct {
	kind       Kind // 0 while the run is empty
	head, tail Point
	inner      Series
	fault      fault
}

// Add adds a point to a series of the kind k.
func (r *Run) Add(k Kind, p Point) {
	if r.kind == k && r.head.Time < r.tail.Time && r.tail.Time < p.Time {
		r.inner.add(k, r.tail)
		r.tail = p
		return
	}
	r.merge(Run{kind: k, head: p, tail: p})
}

func (r *Run) merge(o Run) {
	r.fault = max(r.fault, o.fault)
	o.fault = r.fault
	switch {
	case o.kind == 0:
	case r.kind == 0:
		*r = o
	case r.kind != o.kind:
		r.fault = mixedMethods
	case r.tail.Time <= o.head.Time:
		r.extend(&o)
	case o.tail.Time <= r.head.Time:
		o.extend(r)
		*r = o
	default:
		r.fault = overlap
	}
}

// extend appends o, which starts at or after the end of r.
func (r *Run) extend(o *Run) {
	// points has the ends of both runs, each time once.
	points := make([]Point, 0, 4)
	for _, p := range [...]Point{r.head, r.tail, o.head, o.tail} {
		last := len(points) - 1
		switch {
		case last < 0 || points[last].Time < p.Time:
			points = append(points, p)
		case cmp.Less(p.Value, points[last].Value):
			points[last] = p
		}
	}
	r.head, r.tail = points[0], points[len(points)-1]
	for i := 1; i < len(points)-1; i++ {
		r.inner.add(r.kind, points[i])
	}
	r.inner.extend(&o.inner)
}

func (r *Run) code(c *coder) {
	c.header(&r.kind)
	c.int(&r.fault)
	c.points(&r.head, &r.tail)
	r.inner.code(c)
}

// AppendState implements State.
func (r *Run) AppendState(dst []byte) []byte {
	c := coder{b: dst}
	r.code(&c)
	return c.b
}

// MergeState implements State.
func (r *Run) MergeState(b []byte) error {
	var o Run
	c := coder{b: b, reading: true}
	if o.code(&c); !c.complete() {
		return invalid()
	}
	r.merge(o)
	return nil
}

// AppendResult implements State.
func (r *Run) AppendResult(dst []byte) ([]byte, error) {
	switch {
	case r.fault != noFault:
		return nil, faultError(r.fault)
	case r.kind == 0:
		return dst, nil
	}
	s := seriesOf(r.kind, r.head)
	s.extend(&r.inner)
	if r.head.Time < r.tail.Time {
		s.add(r.kind, r.tail)
	}
	return s.Append(dst), nil
}

// Bytes implements State.
func (*Run) Bytes() int64 { return 0 }

// Buffer is the state of an aggregate whose points come in any order. It keeps them all.
type Buffer struct {
	kind   Kind
	points []Point
	fault  fault
}

// Add adds a point to a series of the kind k.
func (b *Buffer) Add(k Kind, p Point) {
	if b.kind != 0 && b.kind != k {
		b.fault = mixedMethods
	}
	b.kind, b.points = k, append(b.points, p)
}

// AppendState implements State.
func (b *Buffer) AppendState(dst []byte) []byte {
	c := coder{b: dst}
	c.header(&b.kind)
	c.int(&b.fault)
	for i := range b.points {
		c.points(&b.points[i])
	}
	return c.b
}

// MergeState implements State.
func (b *Buffer) MergeState(state []byte) error {
	var o Buffer
	c := coder{b: state, reading: true}
	c.header(&o.kind)
	c.int(&o.fault)
	b.fault = max(b.fault, o.fault)
	for len(c.b) > 0 && !c.short {
		var p Point
		c.points(&p)
		b.Add(o.kind, p)
	}
	if c.short {
		return invalid()
	}
	return nil
}

// AppendResult implements State.
func (b *Buffer) AppendResult(dst []byte) ([]byte, error) {
	slices.SortFunc(b.points, func(p, q Point) int { return cmp.Compare(p.Time, q.Time) })
	r := Run{fault: b.fault}
	for _, p := range b.points {
		r.Add(b.kind, p)
	}
	return r.AppendResult(dst)
}

// Bytes implements State.
func (b *Buffer) Bytes() int64 { return 16 * int64(cap(b.points)) }
