package regex

import (
	"bytes"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/dejaq/fasti/kv/base/unicode15"
)

// Regexp is a compiled regular expression. It matches as PostgreSQL's backend/regex does, after
// Henry Spencer: an automaton says where the whole matches; then that is divided among the parts
// that have groups, from the left, by automata for each. Look-ahead and look-behind are questions
// that the automata ask, and back references are compared when all else agrees. Without them
// time grows with the text, for a division at worst with its square.
type Regexp struct {
	program
	root     *part
	search   *automaton // of root, beginning anywhere
	anchored bool       // matches begin with the text only
	prefix   []byte     // matches begin with it
	refs     bool       // there are back references
	groups   int

	caps  []int    // as regexp.FindSubmatchIndex gives them
	marks []uint64 // memory of divisions under way
}

type partOp uint8

const (
	partPlain  partOp = iota // has no groups
	partSeq                  // subs[0], then subs[1]
	partAny                  // one of subs
	partRepeat               // subs[0], min to max times
	partGroup
	partRef // a back reference, min to max times
)

// part is a part of an expression, as PostgreSQL's regcomp.c cuts it up.
type part struct {
	op       partOp
	subs     []*part
	plain    []*syntax.Regexp // of partPlain, one after the other
	min, max int              // max -1: any number
	group    int              // of partGroup and partRef
	fold     bool             // of partRef
	picks    preference
	from, to int // the groups inside are from, …, to-1

	start, end int32 // instructions
	a          *automaton
}

// preference says which of several matches a part takes.
type preference uint8

const (
	noPreference preference = 0
	longest      preference = 1
	shortest     preference = 2
)

func (p preference) or(q preference) preference {
	if p == noPreference {
		return q
	}
	return p
}

// newRegex compiles what the translator has written: groups with names stand for what Go does
// not have. Errors: those of syntax.Parse.
func newRegex(source string) (*Regexp, error) {
	tree, err := syntax.Parse(source, syntax.Perl)
	if err != nil {
		return nil, err
	}
	c := compiler{r: &Regexp{}, numbers: map[int]int{}, captures: []*syntax.Regexp{nil}, inner: map[*syntax.Regexp]bool{}, looks: map[*syntax.Regexp]int{}, classes: map[string]int{}}
	c.number(tree)
	r := c.r
	r.groups = len(c.captures) - 1
	r.root = c.part(tree)
	c.emitPart(r.root, c.add(inst{op: instEnd}))
	start := c.split(r.root.start, r.root.start) // where no match that has begun comes back to
	if c.large || !r.paint() {
		return nil, &syntax.Error{Code: syntax.ErrLarge}
	}
	r.seen = make([]uint32, len(r.insts))
	for _, l := range r.looks {
		l.a = r.automaton(l.start, l.end, l.behind)
	}
	r.search = r.automaton(start, r.root.end, true)
	first := leading(tree)
	r.anchored = first.Op == syntax.OpBeginText
	if first.Op == syntax.OpLiteral && first.Flags&syntax.FoldCase == 0 {
		r.prefix = []byte(string(first.Rune))
	}
	r.caps = make([]int, 2*r.groups+2)
	return r, nil
}

// leading returns what every match of re begins with.
func leading(re *syntax.Regexp) *syntax.Regexp {
	for (re.Op == syntax.OpConcat || re.Op == syntax.OpCapture && !isLook(re)) && len(re.Sub) > 0 {
		re = re.Sub[0]
	}
	return re
}

func isLook(re *syntax.Regexp) bool {
	return strings.Contains(re.Name, "Ahead") || strings.Contains(re.Name, "Behind")
}

// compiler makes a Regexp.
type compiler struct {
	r        *Regexp
	numbers  map[int]int      // of groups, by Go's number
	captures []*syntax.Regexp // groups by number
	inner    map[*syntax.Regexp]bool
	looks    map[*syntax.Regexp]int
	classes  map[string]int
	large    bool // too many instructions or look-arounds
}

func (c *compiler) number(re *syntax.Regexp) {
	switch {
	case re.Op == syntax.OpCapture && re.Name == "":
		c.numbers[re.Cap] = len(c.captures)
		c.captures = append(c.captures, re)
	case isLook(re):
		return // no group counts in there
	}
	for _, sub := range re.Sub {
		c.number(sub)
	}
}

// divides reports whether re has groups or back references; divisions are for them.
func (c *compiler) divides(re *syntax.Regexp) bool {
	is, known := c.inner[re]
	if !known {
		is = re.Op == syntax.OpCapture && (re.Name == "" || strings.HasPrefix(re.Name, "Ref")) ||
			!isLook(re) && !isNothing(re) && slices.ContainsFunc(re.Sub, c.divides)
		c.inner[re] = is
	}
	return is
}

// isNothing reports whether re is x{0}.
func isNothing(re *syntax.Regexp) bool { return re.Op == syntax.OpRepeat && re.Max == 0 }

func hasRef(re *syntax.Regexp) bool {
	return strings.HasPrefix(re.Name, "Ref") || slices.ContainsFunc(re.Sub, hasRef)
}

// picked returns what re prefers, and all preferences that there are in it.
func picked(re *syntax.Regexp) (first, all preference) {
	if isLook(re) || isNothing(re) {
		return
	}
	for _, sub := range re.Sub {
		f, a := picked(sub)
		first, all = first.or(f), all|a
	}
	own := noPreference
	switch {
	case re.Op == syntax.OpAlternate, strings.HasPrefix(re.Name, "Long"):
		own = longest
	case strings.HasPrefix(re.Name, "Short"):
		own = shortest
	case re.Op == syntax.OpRepeat && re.Min == re.Max:
	case re.Op == syntax.OpStar, re.Op == syntax.OpPlus, re.Op == syntax.OpQuest, re.Op == syntax.OpRepeat:
		own = longest
		if re.Flags&syntax.NonGreedy != 0 {
			own = shortest
		}
	}
	return own.or(first), all | own
}

func (c *compiler) part(re *syntax.Regexp) *part {
	if !c.divides(re) {
		return c.plain(re)
	}
	picks, _ := picked(re)
	switch re.Op {
	case syntax.OpConcat:
		return c.branch(re.Sub)
	case syntax.OpAlternate:
		n := part{op: partAny, picks: picks}
		for _, sub := range re.Sub {
			n.subs = append(n.subs, c.part(sub))
		}
		return n.enclose()
	case syntax.OpCapture:
		if number, ok := strings.CutPrefix(re.Name, "Ref"); ok {
			number, _, _ := strings.Cut(number, "_")
			n := part{op: partRef, min: 1, max: 1, fold: re.Flags&syntax.FoldCase != 0}
			n.group, _ = strconv.Atoi(number)
			c.r.refs = true
			return n.enclose()
		}
		if _, high := repetitions(re.Sub[0]); re.Name != "" && high > 1 {
			return c.repetition(re.Sub[0], picks)
		}
		n := part{op: partAny, subs: []*part{c.part(re.Sub[0])}, picks: picks}
		if re.Name == "" {
			n.op, n.group = partGroup, c.numbers[re.Cap]
		}
		return n.enclose()
	}
	return c.repetition(re, picks)
}

func (c *compiler) repetition(re *syntax.Regexp, picks preference) *part {
	low, high := repetitions(re)
	sub := c.part(re.Sub[0])
	switch {
	case sub.op == partRef && sub.min == 1 && sub.max == 1:
		sub.min, sub.max, sub.picks = low, high, picks
		return sub
	case low == 1 && high == 1:
		return sub
	case low > 0 && !hasRef(re):
		// Groups have what the last round gives them.
		before := &syntax.Regexp{Op: syntax.OpRepeat, Sub: re.Sub, Min: low - 1, Max: max(high-1, -1)}
		n := c.plain(before)
		n.picks = picks
		return sequence(n, sub)
	}
	n := part{op: partRepeat, min: low, max: high, subs: []*part{sub}, picks: picks}
	return n.enclose()
}

// repetitions returns how often what re repeats may come, -1 for any number.
func repetitions(re *syntax.Regexp) (low, high int) {
	switch re.Op {
	case syntax.OpStar:
		return 0, -1
	case syntax.OpPlus:
		return 1, -1
	case syntax.OpQuest:
		return 0, 1
	}
	return re.Min, re.Max
}

func (c *compiler) plain(res ...*syntax.Regexp) *part {
	n := part{op: partPlain, plain: res}
	for _, re := range res {
		picks, _ := picked(re)
		n.picks = n.picks.or(picks)
	}
	return n.enclose()
}

func sequence(a, b *part) *part {
	n := part{op: partSeq, subs: []*part{a, b}, picks: a.picks.or(b.picks)}
	return n.enclose()
}

// branch cuts a sequence up: what comes before the first group, or before another preference,
// is one part, then comes that, then the rest.
func (c *compiler) branch(list []*syntax.Regexp) *part {
	all := noPreference
	for i, re := range list {
		_, own := picked(re)
		if all |= own; !c.divides(re) && all != longest|shortest {
			continue
		}
		n := c.part(re)
		if i+1 < len(list) {
			n = sequence(n, c.branch(list[i+1:]))
		}
		if i > 0 {
			n = sequence(c.plain(list[:i]...), n)
		}
		return n
	}
	return c.plain(list...)
}

// enclose notes the groups inside of n, which is complete.
func (n part) enclose() *part {
	if n.op == partGroup {
		n.from, n.to = n.group, n.group+1
	}
	for _, sub := range n.subs {
		switch {
		case sub.from == sub.to:
		case n.from == n.to:
			n.from, n.to = sub.from, sub.to
		default:
			n.from, n.to = min(n.from, sub.from), max(n.to, sub.to)
		}
	}
	return &n
}

// add adds an instruction. The program is written from its end.
func (c *compiler) add(in inst) int32 {
	if len(c.r.insts) == instsMax {
		c.large = true
		return 0
	}
	c.r.insts = append(c.r.insts, in)
	return int32(len(c.r.insts) - 1)
}

func (c *compiler) split(a, b int32) int32 {
	return c.add(inst{op: instSplit, next: a, other: b})
}

// repeat writes what body writes low to high times before next.
func (c *compiler) repeat(low, high int, next int32, body func(next int32) int32) int32 {
	start := next
	if high < 0 {
		start = c.split(0, next)
		again := body(start)
		c.r.insts[start].next = again
	}
	for range high - low {
		start = c.split(body(start), next)
	}
	for range low {
		start = body(start)
	}
	return start
}

// emitPart writes n before next and notes where it lies: of several copies the last.
func (c *compiler) emitPart(n *part, next int32) int32 {
	if c.large {
		return 0
	}
	n.end = next
	switch n.op {
	case partPlain:
		n.start = next
		for _, re := range slices.Backward(n.plain) {
			n.start = c.emit(re, n.start, false)
		}
	case partSeq:
		n.start = c.emitPart(n.subs[0], c.emitPart(n.subs[1], next))
	case partAny, partGroup:
		n.start = c.emitPart(n.subs[len(n.subs)-1], next)
		for _, sub := range slices.Backward(n.subs[:len(n.subs)-1]) {
			n.start = c.split(c.emitPart(sub, next), n.start)
		}
	case partRepeat:
		n.start = c.repeat(n.min, n.max, next, func(next int32) int32 { return c.emitPart(n.subs[0], next) })
	case partRef: // anything that the group may match, wherever that is
		n.start = c.repeat(n.min, n.max, next, func(next int32) int32 { return c.emit(c.captures[n.group], next, true) })
	}
	return n.start
}

// emit writes re before next; bare leaves out what asks about the place.
func (c *compiler) emit(re *syntax.Regexp, next int32, bare bool) int32 {
	if c.large {
		return 0
	}
	ask := func(question int) int32 {
		if bare {
			return next
		}
		return c.add(inst{op: instAsk, arg: question, next: next})
	}
	switch re.Op {
	case syntax.OpEmptyMatch:
		return next
	case syntax.OpLiteral:
		for i := range slices.Backward(re.Rune) {
			next = c.class(&syntax.Regexp{Op: syntax.OpLiteral, Flags: re.Flags, Rune: re.Rune[i : i+1]}, next)
		}
		return next
	case syntax.OpConcat:
		for _, sub := range slices.Backward(re.Sub) {
			next = c.emit(sub, next, bare)
		}
		return next
	case syntax.OpAlternate:
		start := c.emit(re.Sub[len(re.Sub)-1], next, bare)
		for _, sub := range slices.Backward(re.Sub[:len(re.Sub)-1]) {
			start = c.split(c.emit(sub, next, bare), start)
		}
		return start
	case syntax.OpStar, syntax.OpPlus, syntax.OpQuest, syntax.OpRepeat:
		low, high := repetitions(re)
		return c.repeat(low, high, next, func(next int32) int32 { return c.emit(re.Sub[0], next, bare) })
	case syntax.OpBeginText:
		return ask(askTextStart)
	case syntax.OpEndText:
		return ask(askTextEnd)
	case syntax.OpBeginLine:
		return ask(askLineStart)
	case syntax.OpEndLine:
		return ask(askLineEnd)
	case syntax.OpWordBoundary:
		return ask(askEdge)
	case syntax.OpNoWordBoundary:
		return ask(askNoEdge)
	case syntax.OpCapture:
		switch name, not := strings.CutPrefix(re.Name, "Not"); {
		case strings.HasPrefix(name, "Word") && not:
			return ask(askWordEnd)
		case strings.HasPrefix(name, "Word"):
			return ask(askWordStart)
		case isLook(re) && bare:
			return next
		case isLook(re):
			return ask(asksLook + c.look(re, strings.HasPrefix(name, "Behind"), not))
		case strings.HasPrefix(name, "Ref"):
			number, _, _ := strings.Cut(name[len("Ref"):], "_")
			group, _ := strconv.Atoi(number)
			return c.emit(c.captures[group], next, true)
		}
		return c.emit(re.Sub[0], next, bare)
	}
	return c.class(re, next)
}

// look writes the program of a look-around and returns its number.
func (c *compiler) look(re *syntax.Regexp, behind, not bool) int {
	i, known := c.looks[re]
	if !known {
		l := &look{behind: behind, not: not, most: mostOf(re.Sub[0])}
		l.end = c.add(inst{op: instEnd})
		l.start = c.emit(re.Sub[0], l.end, false)
		i = len(c.r.looks)
		c.looks[re], c.r.looks = i, append(c.r.looks, l)
	}
	if asksLook+i >= asksMax {
		c.large = true
		return 0
	}
	return i
}

// unbounded is the length of what repeats, in bytes.
const unbounded = 1 << 30

// mostOf returns how many bytes re matches at most, or unbounded.
func mostOf(re *syntax.Regexp) int {
	most := 0
	switch re.Op {
	case syntax.OpLiteral:
		return utf8.UTFMax * len(re.Rune)
	case syntax.OpCharClass, syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return utf8.UTFMax
	case syntax.OpAlternate:
		for _, sub := range re.Sub {
			most = max(most, mostOf(sub))
		}
		return most
	}
	if isLook(re) {
		return 0
	}
	for _, sub := range re.Sub {
		most = min(most+mostOf(sub), unbounded)
	}
	switch _, high := repetitions(re); re.Op {
	case syntax.OpStar, syntax.OpPlus, syntax.OpRepeat:
		if high < 0 {
			return unbounded
		}
		most = min(most*high, unbounded)
	}
	return most
}

// class writes a character of a set before next.
func (c *compiler) class(re *syntax.Regexp, next int32) int32 {
	key := string(rune(re.Op)) + string(rune(re.Flags&syntax.FoldCase)) + string(re.Rune)
	i, known := c.classes[key]
	if !known {
		i = len(c.r.classes)
		c.classes[key], c.r.classes = i, append(c.r.classes, re)
	}
	return c.add(inst{op: instClass, arg: i, next: next})
}

// begin makes text the one in work.
func (r *Regexp) begin(text []byte) {
	r.text, r.err = text, nil
}

// Reset must be called before the first search in each text, because look-behinds remember their
// place in the last one. The searches report their work to budget, which may be nil.
func (r *Regexp) Reset(budget Budget) {
	r.budget = budget
	for _, l := range r.looks {
		l.state = nil
	}
}

// Match reports whether text has a match. Errors come from the Budget.
func (r *Regexp) Match(text []byte) (bool, error) {
	if r.refs {
		m, err := r.Find(text, 0)
		return m != nil, err
	}
	r.begin(text)
	_, end := r.next(0)
	return end >= 0, r.err
}

// Find returns the first match at or behind from, a byte between two characters, as
// regexp.FindSubmatchIndex does; nil when there is none. It is valid until the next call. What
// stands before from is seen by ^ and the word boundaries. Errors come from the Budget.
func (r *Regexp) Find(text []byte, from int) ([]int, error) {
	r.begin(text)
	for {
		begin, end := r.next(from)
		if end < 0 || r.err != nil {
			return nil, r.err
		}
		for ; begin <= end; begin += r.width(begin) {
			if r.matchAt(begin) {
				return r.caps, nil
			}
			if r.err != nil {
				return nil, r.err
			}
		}
		// Back references have refused these matches. Like PostgreSQL, do not start another search
		// at the end of the text, although an empty match might be there.
		if from = end + r.width(end); from >= len(text) {
			return nil, nil
		}
	}
}

// next returns the first end of a match that begins at or behind from, and a place at which or
// behind which that begins; end is -1 for none.
func (r *Regexp) next(from int) (begin, end int) {
	if r.anchored {
		if from > 0 {
			return 0, -1
		}
		return 0, r.automatonOf(r.root).shortest(0, 0, len(r.text))
	}
	a, i := r.search, from
	begin = from
	for s := a.first; s != nil; {
		if s == a.first { // nothing has begun before
			if len(r.prefix) > 0 {
				k := bytes.Index(r.text[i:], r.prefix)
				if k < 0 {
					r.work(len(r.text) - i)
					return i, -1
				}
				r.work(k)
				i += k
			}
			begin = i
		}
		at := a.at(s, i)
		switch {
		case at.ends:
			return begin, i
		case i == len(r.text):
			return begin, -1
		}
		s, i = a.step(at, i)
	}
	return begin, -1
}

// width returns the bytes of the character at i, 1 at the end.
func (r *Regexp) width(i int) int {
	if i == len(r.text) {
		return 1
	}
	_, n := utf8.DecodeRune(r.text[i:])
	return n
}

// before returns the place of the character before i.
func (r *Regexp) before(i int) int {
	_, n := utf8.DecodeLastRune(r.text[:i])
	return i - n
}

func (r *Regexp) automatonOf(n *part) *automaton {
	if n.a == nil {
		n.a = r.automaton(n.start, n.end, false)
	}
	return n.a
}

// matchAt sets caps to the match that begins at a place.
func (r *Regexp) matchAt(begin int) bool {
	a, size := r.automatonOf(r.root), len(r.text)
	short := r.root.picks == shortest
	end := 0
	if short {
		end = a.shortest(begin, begin, size)
	} else {
		end = a.longest(begin, size)
	}
	for end >= 0 && r.err == nil {
		r.clear(0, r.groups+1)
		if r.divide(r.root, begin, end) {
			r.caps[0], r.caps[1] = begin, end
			return r.err == nil
		}
		switch { // back references do not agree
		case short && end < size:
			end = a.shortest(begin, end+r.width(end), size)
		case !short && end > begin:
			end = a.longest(begin, r.before(end))
		default:
			return false
		}
	}
	return false
}

func (r *Regexp) clear(from, to int) {
	for i := 2 * from; i < 2*to; i++ {
		r.caps[i] = -1
	}
}

// divide gives the groups in n, which matches [i, j) but for back references, what they match;
// false when these do not agree. As in PostgreSQL each part is divided in one way only.
func (r *Regexp) divide(n *part, i, j int) bool {
	switch n.op {
	case partGroup:
		if !r.divide(n.subs[0], i, j) {
			return false
		}
		r.caps[2*n.group], r.caps[2*n.group+1] = i, j
	case partAny:
		return slices.ContainsFunc(n.subs, func(sub *part) bool {
			return r.automatonOf(sub).matches(i, j) && r.divide(sub, i, j)
		})
	case partSeq:
		return r.divideSeq(n, i, j)
	case partRepeat:
		return r.divideRepeat(n, i, j)
	case partRef:
		return r.repeats(n, i, j)
	}
	return r.err == nil
}

// repeats reports whether [i, j) is what the group of n has, as often as n may have it.
func (r *Regexp) repeats(n *part, i, j int) bool {
	if r.caps[2*n.group] < 0 {
		return false
	}
	same := bytes.Equal
	if n.fold {
		same = unicode15.EqualFold
	}
	have := r.text[r.caps[2*n.group]:r.caps[2*n.group+1]]
	if len(have) == 0 || i == j {
		return i == j && (n.min == 0 || len(have) == 0)
	}
	if n.min == 1 && n.max == 1 {
		return same(r.text[i:j], have)
	}
	times := (j - i) / len(have)
	if (j-i)%len(have) != 0 || times < n.min || n.max >= 0 && times > n.max {
		return false
	}
	for ; i < j; i += len(have) {
		if !r.work(len(have)) || !same(r.text[i:i+len(have)], have) {
			return false
		}
	}
	return true
}

func (r *Regexp) divideSeq(n *part, i, j int) bool {
	a, b := n.subs[0], n.subs[1]
	first, size := len(r.marks), (j-i)>>6+1
	r.marks = slices.Grow(r.marks, size)[:first+size]
	clear(r.marks[first:])
	defer func() { r.marks = r.marks[:first] }()
	r.automatonOf(a).mark(r.marks[first:], i, j)
	for k := range j - i + 1 {
		if a.picks != shortest {
			k = j - i - k
		}
		if r.marks[first+k>>6]>>(k&63)&1 == 0 {
			continue
		}
		if !r.automatonOf(b).matches(i+k, j) {
			if r.err != nil {
				return false
			}
			continue
		}
		if r.divide(a, i, i+k) && r.divide(b, i+k, j) {
			return true
		}
		r.clear(n.from, n.to)
	}
	return false
}

// divideRepeat finds the ends of the rounds: each takes what it prefers, and another way when
// the rest does not fit. A round is empty only if there are not enough others.
func (r *Regexp) divideRepeat(n *part, i, j int) bool {
	least, most := max(n.min, 1), max(j-i, n.min, 1)
	none := n.min == 0 && i == j // no round is a way, with long rounds the last
	if none && n.subs[0].picks == shortest {
		return true
	}
	if n.max >= 0 {
		most = max(min(most, n.max), least)
	}
	sub, short := n.subs[0], n.subs[0].picks == shortest
	a := r.automatonOf(sub)
	ends := []int{i} // of the rounds, behind the beginning
	sure := 0        // rounds that are divided
	limit := j       // of the round that comes: its last end, or with short its first
	if short {
		limit = i
	}
	for {
		begin, k := ends[len(ends)-1], len(ends)
		needless := k >= least || least-k < j-begin // an empty round
		end := -1
		if short {
			if limit == begin && begin != j && needless {
				limit += r.width(begin)
			}
			end = a.shortest(begin, limit, j)
		} else if end = a.longest(begin, limit); end == begin && end != j && needless {
			end = -1
		}
		if r.err != nil || r.budget != nil && r.holds(8, 16*cap(ends)) != nil {
			return false
		}
		if end >= 0 {
			ends = append(ends, end)
			sure = min(sure, k-1)
			if end != j && k < most {
				if limit = j; short {
					limit = end
				}
				continue
			}
			if end == j && k >= least {
				for sure < k {
					r.clear(n.from, n.to)
					if !r.divide(sub, ends[sure], ends[sure+1]) {
						break
					}
					sure++
				}
				if sure == k {
					return true
				}
			}
		}
		// Another way for the last round that has one.
		for {
			if len(ends) == 1 {
				return none
			}
			last := ends[len(ends)-1]
			ends = ends[:len(ends)-1]
			begin, k = ends[len(ends)-1], len(ends)
			if short && last < j {
				limit = last + r.width(last)
				break
			}
			if !short && last > begin {
				if limit = r.before(last); limit > begin || k < least && least-k >= j-begin {
					break
				}
			}
		}
	}
}

func (r *Regexp) holds(n, held int) error {
	if r.err == nil {
		r.err = r.budget.Hold(n, held)
	}
	return r.err
}
