package regex

import (
	"encoding/binary"
	"math/bits"
	"regexp/syntax"
	"slices"
	"sort"
	"unicode"
	"unicode/utf8"
	"unsafe"
)

// program is a regular expression as instructions between which parts of it lie, and the
// text in work. Automata over it say what the parts match.
type program struct {
	insts   []inst
	classes []*syntax.Regexp // sets of characters, by number
	looks   []*look

	// Characters of one color are in the same classes.
	colors int
	ascii  [utf8.RuneSelf]uint16
	bounds []rune     // where the color changes, ascending from 0
	shades []uint16   // the color from each of bounds on
	has    [][]uint64 // by class: its colors as bits

	automata []*automaton
	states   int      // bytes of the states of all automata
	seen     []uint32 // by instruction: the closure that has met it last
	closure  uint32
	stack    []int32

	budget Budget // nil for none
	steps  int    // not yet reported to budget
	text   []byte
	err    error // that has ended the work; what automata say after it means nothing
}

type instOp uint8

const (
	instClass instOp = iota // a character of class arg, then next
	instSplit               // next or other
	instAsk                 // if the answer to question arg is yes, next
	instEnd                 // of the program
)

type inst struct {
	op          instOp
	arg         int
	next, other int32
}

// instsMax bounds a program: PostgreSQL refuses a little more.
const instsMax = 60_000

// statesMax bounds the memory of the states that are kept, in bytes. When there are more, all
// are forgotten.
const statesMax = 2 << 20

// Questions about a place in the text; those from asksLook on are the look-arounds.
const (
	askTextStart = iota
	askTextEnd
	askLineStart
	askLineEnd
	askEdge
	askNoEdge
	askWordStart
	askWordEnd
	asksLook
	asksMax = 64
)

// look is a look-ahead or look-behind.
type look struct {
	behind, not bool
	most        int // bytes that it matches at most
	start, end  int32
	a           *automaton

	// Of a look-behind: the state of a for matches from base on, behind the characters before at.
	state    *seed
	base, at int
}

// automaton recognizes what lies between two instructions, by the states that it has met.
type automaton struct {
	p        *program
	start    int32
	end      int32
	floating bool // matches may begin at any character
	first    *seed
	seeds    map[string]*seed
	made     map[string]*state
	key      []byte
	set      []int32
}

// seed is a set of instructions that a character has led to. Which state that is depends on the
// answers to questions.
type seed struct {
	from []int32
	asks uint64 // the questions that may matter
	yes  uint64 // the answers given last, all of them 0 without questions
	last *state // what the seed is with these
	by   map[uint64]*state
}

// state is a set of instClass instructions, which wait for a character.
type state struct {
	waiting []int32
	ends    bool    // a match ends here
	next    []*seed // by color; nil where nobody has been
}

func (p *program) automaton(start, end int32, floating bool) *automaton {
	a := &automaton{p: p, start: start, end: end, floating: floating}
	p.automata = append(p.automata, a)
	a.forget()
	return a
}

func (a *automaton) forget() {
	a.seeds, a.made = map[string]*seed{}, map[string]*state{}
	a.first = a.seed([]int32{a.start})
}

// longest returns the last end ≤ limit of a match from i on, -1 for none.
func (a *automaton) longest(i, limit int) int {
	end, s := -1, a.first
	for {
		at := a.at(s, i)
		if at.ends {
			end = i
		}
		if i >= limit || len(at.waiting) == 0 {
			return end
		}
		if s, i = a.step(at, i); s == nil {
			return -1
		}
	}
}

// shortest returns the first end of a match from i on that lies in [least, limit], -1 for none.
func (a *automaton) shortest(i, least, limit int) int {
	for s := a.first; s != nil; {
		at := a.at(s, i)
		switch {
		case at.ends && i >= least:
			return i
		case i >= limit || len(at.waiting) == 0:
			return -1
		}
		s, i = a.step(at, i)
	}
	return -1
}

// mark sets the bits of the ends within [i, limit] of matches from i on.
func (a *automaton) mark(bits []uint64, i, limit int) {
	from := i
	for s := a.first; s != nil; {
		at := a.at(s, i)
		if at.ends {
			bits[(i-from)>>6] |= 1 << (uint(i-from) & 63)
		}
		if i >= limit || len(at.waiting) == 0 {
			return
		}
		s, i = a.step(at, i)
	}
}

// matches reports whether [i, j) is a match.
func (a *automaton) matches(i, j int) bool { return a.longest(i, j) == j }

// step reads the character at i; nil when the work has ended.
func (a *automaton) step(from *state, i int) (*seed, int) {
	p := a.p
	if !p.work(1) {
		return nil, i
	}
	color, width := 0, 1
	if c := p.text[i]; c < utf8.RuneSelf {
		color = int(p.ascii[c])
	} else {
		var r rune
		r, width = utf8.DecodeRune(p.text[i:])
		color = p.colorOf(r)
	}
	s := from.next[color]
	if s == nil {
		s = a.move(from, color)
	}
	return s, i + width
}

// move makes the seed that a character of a color leads to.
func (a *automaton) move(from *state, color int) *seed {
	a.set = a.set[:0]
	for _, pc := range from.waiting {
		in := &a.p.insts[pc]
		if a.p.has[in.arg][color>>6]>>(color&63)&1 != 0 {
			a.set = append(a.set, in.next)
		}
	}
	if a.floating {
		a.set = append(a.set, a.start)
	}
	slices.Sort(a.set)
	s := a.seed(slices.Compact(a.set))
	from.next[color] = s
	return s
}

// seed returns the seed of a set, which is ascending.
func (a *automaton) seed(set []int32) *seed {
	a.key = a.key[:0]
	for _, pc := range set {
		a.key = binary.LittleEndian.AppendUint32(a.key, uint32(pc))
	}
	s := a.seeds[string(a.key)]
	if s == nil {
		s = &seed{from: slices.Clone(set)}
		a.close(s.from, ^uint64(0), func(in *inst) { s.asks |= 1 << in.arg })
		a.seeds[string(a.key)] = s
		a.p.states += 2*len(a.key) + int(unsafe.Sizeof(*s))
	}
	return s
}

// at returns the state of a seed at place i.
func (a *automaton) at(s *seed, i int) *state {
	yes := uint64(0)
	for rest := s.asks; rest != 0; rest &= rest - 1 {
		if q := bits.TrailingZeros64(rest); a.p.answer(q, i) {
			yes |= 1 << q
		}
	}
	if s.last != nil && s.yes == yes {
		return s.last
	}
	t := s.by[yes]
	if t == nil {
		if t = a.state(s, yes); s.by == nil {
			s.by = map[uint64]*state{}
		}
		s.by[yes] = t
	}
	s.yes, s.last = yes, t
	return t
}

// state makes the state of a seed when the questions in yes have that answer.
func (a *automaton) state(s *seed, yes uint64) *state {
	if a.p.states > statesMax {
		a.p.states = 0
		for _, other := range a.p.automata {
			other.forget()
		}
	}
	var t state
	a.set, t.ends = a.close(s.from, yes, nil)
	slices.Sort(a.set)
	a.key = append(a.key[:0], b2b(t.ends))
	for _, pc := range a.set {
		a.key = binary.LittleEndian.AppendUint32(a.key, uint32(pc))
	}
	if known := a.made[string(a.key)]; known != nil {
		return known
	}
	t.waiting, t.next = slices.Clone(a.set), make([]*seed, a.p.colors)
	a.made[string(a.key)] = &t
	a.p.states += 2*len(a.key) + 8*len(t.next) + int(unsafe.Sizeof(t))
	return &t
}

func b2b(b bool) byte {
	if b {
		return 1
	}
	return 0
}

// close returns the instructions that wait for a character when one stands at those in from,
// and whether the end is among them. asked is called for each question, nil for nobody.
func (a *automaton) close(from []int32, yes uint64, asked func(*inst)) (waiting []int32, ends bool) {
	p := a.p
	p.closure++
	waiting = a.set[:0]
	if asked != nil {
		waiting = nil // a.set is from
	}
	p.stack = append(p.stack[:0], from...)
	for len(p.stack) > 0 {
		pc := p.stack[len(p.stack)-1]
		p.stack = p.stack[:len(p.stack)-1]
		if pc == a.end {
			ends = true
			continue
		}
		if p.seen[pc] == p.closure {
			continue
		}
		p.seen[pc] = p.closure
		p.work(1)
		switch in := &p.insts[pc]; in.op {
		case instClass:
			waiting = append(waiting, pc)
		case instSplit:
			p.stack = append(p.stack, in.other, in.next)
		case instAsk:
			if asked != nil {
				asked(in)
			}
			if yes>>in.arg&1 != 0 {
				p.stack = append(p.stack, in.next)
			}
		}
	}
	return waiting, ends
}

// Budget lets the caller end a long search, for example when the statement is cancelled. The
// search returns the first error of either method.
type Budget interface {
	// Work counts n steps of work.
	Work(n int) error
	// Hold is Work for a search that holds the given bytes of extra memory by now.
	Hold(n, held int) error
}

// reportSteps is how many steps are reported at once, so that a character costs no call.
const reportSteps = 1024

// work counts n steps and reports whether the search may go on.
func (p *program) work(n int) bool {
	if p.steps += n; p.steps >= reportSteps {
		p.report()
	}
	return p.err == nil
}

func (p *program) report() {
	if p.budget != nil && p.err == nil {
		p.err = p.budget.Work(p.steps)
	}
	p.steps = 0
}

// answer answers a question about place i.
func (p *program) answer(question, i int) bool {
	switch question {
	case askTextStart:
		return i == 0
	case askTextEnd:
		return i == len(p.text)
	case askLineStart:
		return i == 0 || p.text[i-1] == '\n'
	case askLineEnd:
		return i == len(p.text) || p.text[i] == '\n'
	case askEdge:
		return p.wordBefore(i) != p.wordAt(i)
	case askNoEdge:
		return p.wordBefore(i) == p.wordAt(i)
	case askWordStart:
		return !p.wordBefore(i) && p.wordAt(i)
	case askWordEnd:
		return p.wordBefore(i) && !p.wordAt(i)
	}
	l := p.looks[question-asksLook]
	if l.behind {
		return l.endsAt(i) != l.not
	}
	return (l.a.shortest(i, i, len(p.text)) >= 0) != l.not
}

// endsAt reports whether a match ends at i. It goes on from the place that it was asked about
// last, if it can.
func (l *look) endsAt(i int) bool {
	text := l.a.p.text
	base := max(0, i-l.most)
	for base > 0 && base < i && !utf8.RuneStart(text[base]) {
		base--
	}
	if l.state == nil || l.at > i || l.base > base || l.at < base {
		l.state, l.base, l.at = l.a.first, base, base
	}
	for l.at < i {
		if l.state, l.at = l.a.step(l.a.at(l.state, l.at), l.at); l.state == nil {
			return false
		}
	}
	return l.a.at(l.state, i).ends
}

func (p *program) wordBefore(i int) bool {
	c, n := utf8.DecodeLastRune(p.text[:i])
	return n > 0 && isWordChar(c)
}

func (p *program) wordAt(i int) bool {
	c, n := utf8.DecodeRune(p.text[i:])
	return n > 0 && isWordChar(c)
}

func (p *program) colorOf(r rune) int {
	return int(p.shades[sort.Search(len(p.bounds), func(i int) bool { return p.bounds[i] > r })-1])
}

// paintMax bounds what paint works on, in words of memory: some thousand different characters.
const paintMax = 1 << 21

// paint gives characters their colors, when all classes are known; false when these are too many.
func (p *program) paint() bool {
	ranges := make([][]rune, len(p.classes)) // first and last of each
	p.bounds = []rune{0}
	for i, re := range p.classes {
		ranges[i] = rangesIn(re)
		for k := 0; k < len(ranges[i]); k += 2 {
			p.bounds = append(p.bounds, ranges[i][k], ranges[i][k+1]+1)
		}
	}
	slices.Sort(p.bounds)
	p.bounds = slices.Compact(p.bounds)
	words := (len(p.classes) + 63) / 64
	if len(p.bounds)*words > paintMax {
		return false
	}
	member := make([]uint64, len(p.bounds)*words) // by bound: the classes that have it
	for i, rs := range ranges {
		for k := 0; k < len(rs); k += 2 {
			from, _ := slices.BinarySearch(p.bounds, rs[k])
			for ; from < len(p.bounds) && p.bounds[from] <= rs[k+1]; from++ {
				member[from*words+i>>6] |= 1 << (i & 63)
			}
		}
	}
	known := map[string]uint16{}
	var of []int // a bound of each color
	var key []byte
	p.shades = make([]uint16, len(p.bounds))
	for b := range p.bounds {
		key = key[:0]
		for _, w := range member[b*words : (b+1)*words] {
			key = binary.LittleEndian.AppendUint64(key, w)
		}
		color, ok := known[string(key)]
		if !ok {
			color = uint16(len(of))
			known[string(key)], of = color, append(of, b)
		}
		p.shades[b] = color
	}
	p.colors = len(of)
	p.has = make([][]uint64, len(p.classes))
	for i := range p.has {
		p.has[i] = make([]uint64, (p.colors+63)/64)
		for color, b := range of {
			if member[b*words+i>>6]>>(i&63)&1 != 0 {
				p.has[i][color>>6] |= 1 << (color & 63)
			}
		}
	}
	for c := range p.ascii {
		p.ascii[c] = uint16(p.colorOf(rune(c)))
	}
	return true
}

// rangesIn returns the first and the last character of each range of a class or character.
func rangesIn(re *syntax.Regexp) []rune {
	switch re.Op {
	case syntax.OpLiteral:
		c := re.Rune[0]
		ranges := []rune{c, c}
		if re.Flags&syntax.FoldCase != 0 {
			for f := unicode.SimpleFold(c); f != c; f = unicode.SimpleFold(f) {
				ranges = append(ranges, f, f)
			}
		}
		return ranges
	case syntax.OpCharClass:
		return re.Rune
	case syntax.OpAnyCharNotNL:
		return []rune{0, '\n' - 1, '\n' + 1, unicode.MaxRune}
	case syntax.OpAnyChar:
		return []rune{0, unicode.MaxRune}
	}
	return nil // OpNoMatch
}
