package textsearch

import "slices"

// Matches is v @@ q. The empty query matches nothing.
func (q *Query) Matches(v Vector, work Work) (bool, error) {
	m := matcher{work: work, find: v.occurrences}
	matches := q != nil && m.holds(q)
	return matches, m.err
}

// occurrences returns the positions at which v has an operand with a weight that it accepts.
// isStripped says that v has such a lexeme without positions.
func (v Vector) occurrences(operand *Query) (at []Position, isStripped bool) {
	found := v.Find(operand.Text, operand.Prefix)
	if len(found) == 1 && operand.weights == 0 {
		return found[0].Positions, len(found[0].Positions) == 0
	}
	for _, l := range found {
		isStripped = isStripped || len(l.Positions) == 0
		for _, p := range l.Positions {
			if operand.weights == 0 || operand.weights>>p.weight()&1 != 0 {
				at = append(at, p)
			}
		}
	}
	return sortPositions(at), isStripped
}

// matcher evaluates a query over a document or a part of one.
type matcher struct {
	find func(operand *Query) (at []Position, isStripped bool)
	work Work
	// err is the first error of work. Nothing is found from then on, so the evaluation ends soon.
	err error
}

func (m *matcher) lookUp(operand *Query) (at []Position, isStripped bool) {
	if m.err == nil {
		at, isStripped = m.find(operand)
		m.err = m.work(len(at) + tokenCost)
	}
	return at, isStripped
}

func (m *matcher) holds(q *Query) bool {
	switch q.Op {
	case Or:
		return m.holds(q.Left) || m.holds(q.Right)
	case And:
		return m.holds(q.Left) && m.holds(q.Right)
	case Not:
		return !m.holds(q.Right)
	case Phrase:
		ends := m.matchEnds(q)
		return !ends.isUnknown && !ends.isEmpty()
	default:
		at, isStripped := m.lookUp(q)
		return isStripped || len(at) > 0
	}
}

// placeSet has the places at which the matches of a part of a phrase end.
type placeSet struct {
	// places is sorted. With isInverted, the set has all places except these.
	places     []int
	isInverted bool
	// width is the distance from the first word of a match to its last.
	width int
	// isUnknown says that a lexeme has no positions. Its phrase then does not match.
	isUnknown bool
}

func (s placeSet) isEmpty() bool { return len(s.places) == 0 && !s.isInverted && !s.isUnknown }

func (s placeSet) has(place int) bool {
	_, listed := slices.BinarySearch(s.places, place)
	return listed != s.isInverted
}

func (m *matcher) matchEnds(q *Query) placeSet {
	switch q.Op {
	case Operand:
		at, isStripped := m.lookUp(q)
		s := placeSet{places: make([]int, len(at)), isUnknown: isStripped}
		for i, p := range at {
			s.places[i] = p.place()
		}
		return s
	case Not:
		s := m.matchEnds(q.Right)
		s.isInverted = !s.isInverted
		return s
	default:
	}
	left, right := m.matchEnds(q.Left), m.matchEnds(q.Right)
	switch {
	case q.Op != Or && (left.isEmpty() || right.isEmpty()):
		return placeSet{}
	case left.isUnknown || right.isUnknown:
		return placeSet{isUnknown: true}
	case left.isEmpty():
		return right
	case right.isEmpty():
		return left
	}
	// Both sides are shifted to where the combined match ends. Under & and |, they begin at the same place.
	both := placeSet{width: max(left.width, right.width)}
	leftShift, rightShift := both.width-left.width, both.width-right.width
	if q.Op == Phrase {
		both.width, leftShift, rightShift = left.width+q.Distance+right.width, q.Distance+right.width, 0
	}
	combine := func(l, r bool) bool { return l && r || q.Op == Or && (l || r) }
	both.isInverted = combine(left.isInverted, right.isInverted)
	for _, p := range left.places {
		both.places = append(both.places, p+leftShift)
	}
	for _, p := range right.places {
		both.places = append(both.places, p+rightShift)
	}
	slices.Sort(both.places)
	both.places = slices.DeleteFunc(slices.Compact(both.places), func(p int) bool {
		return combine(left.has(p-leftShift), right.has(p-rightShift)) == both.isInverted
	})
	return both
}
