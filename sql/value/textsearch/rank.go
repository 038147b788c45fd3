package textsearch

import (
	"math"
	"slices"
	"sort"
	"strings"

	"github.com/dejaq/fasti/kv/base/portable"
)

// Ranking has the optional arguments of ts_rank and ts_rank_cd.
type Ranking struct {
	// Weights says how much an occurrence with each Weight counts.
	Weights [4]float32
	// Normalization has the bits below, each of which divides the rank by something.
	Normalization int
}

const (
	byLogLength = 1 << iota
	byLength
	byCoverDistance
	byUniqueWords
	byLogUniqueWords
	byRankPlusOne
)

// DefaultRanking returns the ranking of a call without optional arguments.
func DefaultRanking() Ranking { return Ranking{Weights: [4]float32{0.1, 0.2, 0.4, 1}} }

// Rank is ts_rank. It rounds to float32 at the same steps as PostgreSQL, so that the results print alike.
func (r Ranking) Rank(v Vector, q *Query, work Work) (float32, error) {
	if len(v) == 0 || q == nil {
		return 0, nil
	}
	operands := q.appendOperands(nil)
	slices.SortStableFunc(operands, func(a, b *Query) int { return strings.Compare(a.Text, b.Text) })
	operands = slices.CompactFunc(operands, func(a, b *Query) bool { return a.Text == b.Text })
	by := r.byFrequency
	if (q.Op == And || q.Op == Phrase) && len(operands) > 1 {
		by = r.byProximity
	}
	rank, err := by(v, operands, work)
	return float32(r.normalize(float64(rank), v, portable.Log2, func(x float64) float64 { return float64(float32(x)) })), err
}

// byFrequency adds up the occurrences of each operand, of which the later ones count less and less.
func (r Ranking) byFrequency(v Vector, operands []*Query, work Work) (rank float32, err error) {
	const sumOfInverseSquares = 1.64493406685
	for _, operand := range operands {
		for _, l := range v.Find(operand.Text, operand.Prefix) {
			var sum, best, bestShare float32 = 0, -1, 0
			for i, p := range positionsOrLast(l) {
				w := r.Weights[p.weight()]
				share := w / float32((i+1)*(i+1))
				if sum += share; w > best {
					best, bestShare = w, share
				}
			}
			// The occurrence with the highest weight counts in full.
			rank = float32(float64(rank) + float64(best+sum-bestShare)/sumOfInverseSquares)
			if err := work(len(l.Positions) + 1); err != nil {
				return 0, err
			}
		}
	}
	return rank / float32(len(operands)), nil
}

// byProximity combines all pairs of occurrences of different operands like independent probabilities.
func (r Ranking) byProximity(v Vector, operands []*Query, work Work) (float32, error) {
	var earlier []Lexeme // the last lexeme of each earlier operand that occurs
	rank := float32(-1)
	for _, operand := range operands {
		found := v.Find(operand.Text, operand.Prefix)
		for _, l := range found {
			for _, other := range earlier {
				rank = r.addPairs(rank, l, other)
				if err := work(len(l.Positions)*len(other.Positions) + 1); err != nil {
					return 0, err
				}
			}
		}
		if len(found) > 0 {
			earlier = append(earlier, found[len(found)-1])
		}
	}
	if rank < 0 {
		return 1e-20, nil
	}
	return rank, nil
}

// addPairs adds the pairs of occurrences of a and b to a rank, which is negative before the first pair.
func (r Ranking) addPairs(rank float32, a, b Lexeme) float32 {
	for _, p := range positionsOrLast(a) {
		for _, other := range positionsOrLast(b) {
			distance := max(p.place()-other.place(), other.place()-p.place())
			if distance == 0 && len(a.Positions) > 0 && len(b.Positions) > 0 {
				continue
			}
			closeness := float32(1e-30)
			if distance > 0 && distance <= 100 {
				closeness = float32(1 / (1.005 + float64(0.05*portable.Exp(float64(distance)/1.5-2))))
			}
			pair := float32(math.Sqrt(float64(r.Weights[p.weight()] * r.Weights[other.weight()] * closeness)))
			if rank < 0 {
				rank = pair
			} else {
				rank = float32(1 - float64((1-float64(rank))*(1-float64(pair))))
			}
		}
	}
	return rank
}

// positionsOrLast lets a lexeme without positions occur once, at the end of the document.
func positionsOrLast(l Lexeme) []Position {
	if len(l.Positions) == 0 {
		return []Position{maxPlace}
	}
	return l.Positions
}

// normalize divides a rank as r.Normalization says. The two ranks differ in the logarithm of the
// length and in their rounding after each step.
func (r Ranking) normalize(rank float64, v Vector, logOfLength, round func(float64) float64) float64 {
	length := 0.0
	for _, l := range v {
		length += float64(max(len(l.Positions), 1))
	}
	divide := func(bit int, by float64) {
		if r.Normalization&bit != 0 {
			rank = round(rank / by)
		}
	}
	divide(byLogLength, logOfLength(length+1))
	divide(byLength, length)
	divide(byUniqueWords, float64(len(v)))
	divide(byLogUniqueWords, portable.Log2(float64(len(v)+1)))
	divide(byRankPlusOne, round(rank+1))
	return rank
}

// CoverDensity is ts_rank_cd. A cover is a shortest stretch of the document that matches the query.
// Each adds to the rank, and adds more if it has few other words in it.
func (r Ranking) CoverDensity(v Vector, q *Query, work Work) (float32, error) {
	occurrences := map[*Query][]Position{}
	var all []Position
	for _, operand := range q.appendOperands(nil) {
		at, _ := v.occurrences(operand)
		occurrences[operand], all = at, sortPositions(append(all, at...))
		if err := work(len(all)); err != nil {
			return 0, err
		}
	}
	if len(all) == 0 {
		return 0, nil
	}
	m := matcher{work: work}
	covers := func(first, last int) bool {
		m.find = func(operand *Query) ([]Position, bool) {
			at := occurrences[operand]
			from := sort.Search(len(at), func(i int) bool { return at[i].place() >= all[first].place() })
			to := sort.Search(len(at), func(i int) bool { return at[i].place() > all[last].place() })
			return at[from:to], false
		}
		return m.holds(q)
	}
	var rank, count, closeness, previousMiddle float64
	for first := 0; first < len(all) && m.err == nil; first++ {
		last := first
		for last < len(all) && !covers(first, last) {
			last++
		}
		if last == len(all) {
			break
		}
		start := first
		for first = last; first > start && !covers(first, last); {
			first--
		}
		inverseSum := 0.0
		for _, p := range all[first : last+1] {
			inverseSum += 1 / float64(r.Weights[p.weight()])
		}
		otherWords := all[last].place() - all[first].place() - (last - first)
		rank += float64(last-first+1) / inverseSum / float64(1+otherWords)
		middle := float64(float64(all[first].place()+all[last].place()) / 2)
		if count > 0 && middle > previousMiddle {
			closeness += 1 / (middle - previousMiddle)
		}
		count, previousMiddle = count+1, middle
	}
	if r.Normalization&byCoverDistance != 0 && closeness > 0 {
		rank /= count / closeness
	}
	return float32(r.normalize(rank, v, portable.Log, func(x float64) float64 { return x })), m.err
}
