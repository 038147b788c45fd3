package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

// fate is what a client knows of a transaction.
type fate int

const (
	committed fate = iota
	refused
	unknown
)

// block is a transaction over lists: keys to which numbers are appended, each of them once. What
// reads see of other transactions then tells the order of all writes. (The idea is Elle's:
// Kingsbury and Alvaro, "Elle: inferring isolation anomalies from experimental observations".)
type block struct {
	ops  []op
	fate fate
	// began lies before the first statement, ended behind the answer to COMMIT.
	began, ended int64
}

// op appends a number to a list, or reads it.
type op struct {
	key    int
	append int64 // 0: it reads
	list   []int64
}

// kinds of edges: why one transaction was before another. All but rw say that the first had
// committed when the second took its snapshot, rw that it took its own before the second committed.
type kinds uint8

const (
	ww   kinds = 1 << iota // the second overwrote what the first wrote
	wr                     // the second read it
	rw                     // the second overwrote what the first read
	real                   // the first was acknowledged before the second began
)

type edge struct {
	to   int
	kind kinds
}

// audit is the graph of a history: its blocks, and behind them a chain of moments, which keeps
// the edges of time few.
type audit struct {
	blocks []block
	edges  [][]edge
	found  []string
}

func (a *audit) report(format string, args ...any) {
	a.found = append(a.found, fmt.Sprintf(format, args...))
}

func (a *audit) edge(from, to int, k kinds) {
	if from != to {
		a.edges[from] = append(a.edges[from], edge{to, k})
	}
}

// examine returns what a history has that snapshot isolation forbids, and an example of write skew,
// which it allows, or "". The last block has read all lists.
func examine(blocks []block) (found []string, skew string) {
	a := &audit{blocks: blocks, edges: make([][]edge, len(blocks))}
	a.data()
	a.time()
	for _, k := range []kinds{ww, ww | wr, ww | wr | rw, ww | wr | real, ww | wr | rw | real} {
		if c := a.cycle(k, false); c != "" {
			a.report("%s", c)
			return a.found, ""
		}
	}
	return a.found, a.cycle(ww|wr|rw, true)
}

// data draws the edges that lists tell.
func (a *audit) data() {
	type write struct {
		block, key int
		last       bool // of the block in this list
	}
	writes := map[int64]*write{}
	orders := map[int][]int64{} // by the last block: others may have seen what they wrote and was refused
	for _, o := range a.blocks[len(a.blocks)-1].ops {
		orders[o.key] = o.list
	}
	for i, b := range a.blocks {
		latest := map[int]*write{}
		for _, o := range b.ops {
			if o.append == 0 {
				continue
			}
			if before := latest[o.key]; before != nil {
				before.last = false
			}
			latest[o.key] = &write{i, o.key, true}
			writes[o.append] = latest[o.key]
		}
	}
	landed := map[int]int{}
	for key, order := range orders {
		seen := map[int64]bool{}
		for i, n := range order {
			w := writes[n]
			if w == nil || w.key != key || seen[n] {
				a.report("list %d has %d, which was not appended to it, or once only", key, n)
				return
			}
			seen[n] = true
			landed[w.block]++
			if a.blocks[w.block].fate == refused {
				a.report("G1a, aborted read: list %d has %d of transaction %d, which was refused", key, n, w.block)
			}
			if i > 0 {
				a.edge(writes[order[i-1]].block, w.block, ww)
			}
		}
	}
	for i, b := range a.blocks {
		own, before := map[int][]int64{}, map[int][]int64{}
		appended := 0
		for _, o := range b.ops {
			if o.append != 0 {
				own[o.key] = append(own[o.key], o.append)
				appended++
				continue
			}
			others := len(o.list) - len(own[o.key])
			if others < 0 || !slices.Equal(o.list[others:], own[o.key]) {
				a.report("transaction %d does not see its own %v in %v", i, own[o.key], o.list)
				continue
			}
			list, order := o.list[:others], orders[o.key]
			if others > len(order) || !slices.Equal(list, order[:others]) {
				a.report("transaction %d saw %v in list %d, which others saw as %v", i, list, o.key, order)
				continue
			}
			if last, again := before[o.key]; again && len(last) != len(list) {
				a.report("transaction %d saw %v, then %v in list %d", i, last, list, o.key)
			}
			before[o.key] = list
			if others > 0 {
				w := writes[list[others-1]]
				if !w.last && w.block != i {
					a.report("G1b, intermediate read: transaction %d saw %v in list %d", i, list, o.key)
				}
				a.edge(w.block, i, wr)
			}
			if others < len(order) {
				a.edge(i, writes[order[others]].block, rw)
			}
		}
		if n := landed[i]; n != appended && (b.fate == committed || n > 0) {
			a.report("transaction %d, fate %d: %d of %d writes are there", i, b.fate, n, appended)
		}
	}
}

// time draws the edges of time: from what was acknowledged to what began later.
func (a *audit) time() {
	var done []int
	for i, b := range a.blocks {
		if b.fate == committed {
			done = append(done, i)
		}
	}
	slices.SortFunc(done, func(x, y int) int { return cmp.Compare(a.blocks[x].ended, a.blocks[y].ended) })
	first := len(a.edges) // the moment when done[0] ended
	a.edges = append(a.edges, make([][]edge, len(done))...)
	for i, b := range done {
		a.edge(b, first+i, real)
		if i > 0 {
			a.edge(first+i-1, first+i, real)
		}
	}
	for i, b := range a.blocks {
		n, _ := slices.BinarySearchFunc(done, b.began, func(d int, t int64) int { return cmp.Compare(a.blocks[d].ended, t) })
		if n > 0 {
			a.edge(first+n-1, i, real)
		}
	}
}

// cycle looks for a cycle of some kinds of edges and describes it. Without skews it is one that has no
// two rw in a row, which no order of snapshots and commits explains (Cerone and Gotsman, "Analysing
// snapshot isolation"). So a place in the search is a node together with whether an rw led to it.
func (a *audit) cycle(allowed kinds, skews bool) string {
	type step struct {
		from int
		kind kinds
	}
	next := func(at int, f func(to int, k kinds)) {
		for _, e := range a.edges[at/2] {
			switch {
			case e.kind&allowed == 0, !skews && e.kind == rw && at%2 == 1:
			case !skews && e.kind == rw:
				f(2*e.to+1, e.kind)
			default:
				f(2*e.to, e.kind)
			}
		}
	}
	// What nothing leads to is in no cycle.
	in := make([]int, 2*len(a.edges))
	for at := range in {
		next(at, func(to int, _ kinds) { in[to]++ })
	}
	var free []int
	for at, n := range in {
		if n == 0 {
			free = append(free, at)
		}
	}
	for len(free) > 0 {
		at := free[len(free)-1]
		free = free[:len(free)-1]
		next(at, func(to int, _ kinds) {
			if in[to]--; in[to] == 0 {
				free = append(free, to)
			}
		})
	}
	// The shortest way back to itself, from the first place that has one.
	for start, n := range in {
		if n == 0 {
			continue
		}
		way, queue := map[int]step{}, []int{start}
		for len(queue) > 0 {
			at := queue[0]
			queue = queue[1:]
			next(at, func(to int, k kinds) {
				if _, ok := way[to]; !ok && in[to] > 0 {
					way[to] = step{at, k}
					queue = append(queue, to)
				}
			})
			if _, ok := way[start]; ok {
				break
			}
		}
		if _, ok := way[start]; !ok {
			continue
		}
		var text []string
		var used kinds
		rws := 0
		for at := start; ; {
			s := way[at]
			used |= s.kind
			if s.kind == rw {
				rws++
			}
			text = append(text, fmt.Sprintf("-%v-> %s", s.kind, a.describe(at/2)))
			if at = s.from; at == start {
				break
			}
		}
		slices.Reverse(text)
		return nameOf(used, rws, skews) + ": … " + strings.Join(text, " ")
	}
	return ""
}

func nameOf(used kinds, rws int, skews bool) string {
	name := "G1c, circular information flow"
	switch {
	case skews:
		name = "G2, write skew"
	case rws > 1:
		name = "long fork"
	case rws == 1:
		name = "G-single, read skew or lost update"
	case used&wr == 0:
		name = "G0, write cycle"
	}
	if used&real != 0 {
		name = "stale, " + name
	}
	return name
}

func (k kinds) String() string {
	return map[kinds]string{ww: "ww", wr: "wr", rw: "rw", real: "time"}[k]
}

func (a *audit) describe(node int) string {
	if node >= len(a.blocks) {
		return "."
	}
	return fmt.Sprintf("%d%+v", node, a.blocks[node].ops)
}

// Each phenomenon is found in a small history that has it, and none in those that have none. A
// history is a line for each transaction: what it appends (+) and reads (=) by key, ! if it was refused, ? if
// its fate is unknown. All are at once, unless a line says "later". The last reads everything.
func TestExamine(t *testing.T) {
	gotest.Slow(t)
	for _, c := range []struct{ name, history, want string }{
		{"serial", "x+1 | x=1 x+2 | x=1,2", ""},
		{"own writes", "x= x+1 x=1 x+2 x=1,2 | x=1,2", ""},
		{"unknown and not there", "x+1 ? | x=", ""},
		{"unknown and there", "x+1 y+2 ? | x=1 y=2", ""},
		{"write skew", "x= y= x+1 | x= y= y+2 | x=1 y=2", "write skew"},
		{"own write of one that is refused", "x+1 y+2 x=1 ! | x= y=", ""},
		{"aborted read", "x+1 ! | x=1", "G1a"},
		{"read of what is gone", "x+1 ? | x=1 | x=", "others saw"},
		{"intermediate read", "x+1 x+2 | x=1 | x=1,2", "G1b"},
		{"write cycle", "x+1 y+2 | x+3 y+4 | x=1,3 y=4,2", "G0"},
		{"circular information", "x+1 y=2 | y+2 x=1 | x=1 y=2", "G1c"},
		{"lost update", "x= x+1 | x= x+2 | x=1,2", "lost update"},
		{"read skew", "x+1 y+2 | x=1 y= | x=1 y=2", "read skew"},
		{"read skew of one that is refused", "x+1 y+2 | x=1 y= ! | x=1 y=2", "read skew"},
		{"long fork", "x+1 | y+2 | x=1 y= | x= y=2 | x=1 y=2", "long fork"},
		{"stale read", "x+1 | x= later | x=1", "stale"},
		{"nonrepeatable read", "x= x=1 | x+1 | x=1", "then"},
		{"own write is missing", "x+1 x= | x=1", "its own"},
		{"lost write", "x+1 | x=", "0 of 1"},
		{"half of a transaction", "x+1 y+2 ? | x=1 y=", "1 of 2"},
		{"two orders", "x+1 | x+2 | x=1 | x=2,1", "others saw"},
		{"twice", "x+1 | x=1,1", "once only"},
		{"from nowhere", "x+1 | x=1,7", "not appended"},
	} {
		t.Run(c.name, func(t *testing.T) {
			found, skew := examine(history(c.history))
			if skew != "" {
				found = append(found, skew)
			}
			if c.want == "" {
				require.Empty(t, found)
				return
			}
			require.Contains(t, strings.Join(found, "\n"), c.want)
		})
	}
}

func history(text string) (out []block) {
	for _, line := range strings.Split(text, "|") {
		b := block{ended: 1}
		for _, w := range strings.Fields(line) {
			switch w {
			case "!":
				b.fate = refused
			case "?":
				b.fate = unknown
			case "later":
				b.began, b.ended = 2, 3
			default:
				o := op{key: int(w[0])}
				for _, n := range strings.FieldsFunc(w[2:], func(r rune) bool { return r == ',' }) {
					o.list = append(o.list, int64(n[0]-'0'))
				}
				if w[1] == '+' {
					o.append, o.list = o.list[0], nil
				}
				b.ops = append(b.ops, o)
			}
		}
		out = append(out, b)
	}
	return out
}
