package textsearch

import (
	"cmp"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/sql/sqlerr"
)

const (
	maxLexemeBytes = 2046
	maxPositions   = 256
	maxPlace       = 1<<14 - 1
	maxVectorBytes = 1<<20 - 1
	blanks         = " \t\n\v\f\r"
)

// Work is told how much work has been done since its last call. Its error ends a long computation.
type Work func(amount int) error

// Weight is one of the weights D, C, B and A, in that order.
type Weight uint8

const weightLetters = "DCBA"

// WeightOf returns the weight that a letter of either case stands for.
func WeightOf(letter byte) (w Weight, ok bool) {
	i := strings.IndexByte(weightLetters+"dcba", letter)
	return Weight(i & 3), i >= 0
}

// Position is one occurrence of a lexeme. It has the weight in its two highest bits, as in
// PostgreSQL's binary format, and the number of the word below them.
type Position uint16

func positionAt(place int, w Weight) Position {
	return Position(min(place, maxPlace)) | Position(w)<<14
}

func (p Position) place() int     { return int(p & maxPlace) }
func (p Position) weight() Weight { return Weight(p >> 14) }

// Split returns the number of the word and the letter of the weight.
func (p Position) Split() (place int, weight string) {
	return p.place(), weightLetters[p.weight():][:1]
}

// Lexeme is a normalized word with its positions in ascending order. It has none in a stripped vector.
type Lexeme struct {
	Text      string
	Positions []Position
}

// Vector is a tsvector: different lexemes in the order of their bytes.
type Vector []Lexeme

// NewVector sorts lexemes and merges the equal ones. It takes ownership of the slice.
func NewVector(lexemes []Lexeme) (Vector, error) {
	slices.SortFunc(lexemes, func(a, b Lexeme) int { return strings.Compare(a.Text, b.Text) })
	v, size := lexemes[:0], 0
	for _, l := range lexemes {
		if last := len(v) - 1; last >= 0 && v[last].Text == l.Text {
			v[last].Positions = append(v[last].Positions, l.Positions...)
			continue
		}
		if len(l.Text) > maxLexemeBytes {
			return nil, sqlerr.New(sqlerr.ProgramLimitExceeded, "word is too long (%d bytes, max %d bytes)", len(l.Text), maxLexemeBytes)
		}
		size += len(l.Text)
		v = append(v, Lexeme{l.Text, slices.Clip(l.Positions)})
	}
	if size > maxVectorBytes {
		return nil, sqlerr.New(sqlerr.ProgramLimitExceeded, "string is too long for tsvector (%d bytes, max %d bytes)", size, maxVectorBytes)
	}
	for i := range v {
		p := sortPositions(v[i].Positions)
		v[i].Positions = p[:min(len(p), maxPositions)]
	}
	return v, nil
}

// sortPositions sorts by place, and keeps the highest weight of each place.
func sortPositions(p []Position) []Position {
	if len(p) <= 1 {
		return p
	}
	slices.SortFunc(p, func(a, b Position) int { return cmp.Or(cmp.Compare(a.place(), b.place()), cmp.Compare(b, a)) })
	return slices.CompactFunc(p, func(a, b Position) bool { return a.place() == b.place() })
}

// ParseVector reads the text of a tsvector. The lexemes may be parts of text.
func ParseVector(text string) (Vector, error) {
	s := scanner{text: text, typeName: "tsvector"}
	var lexemes []Lexeme
	var all []Position // shared by the lexemes, to save allocations
	for s.skipBlanks(); !s.atEnd(); s.skipBlanks() {
		word, err := s.lexeme(":")
		if err != nil {
			return nil, err
		}
		first := len(all)
		for more := s.accept(':'); more; more = s.accept(',') {
			p, err := s.position()
			if err != nil {
				return nil, err
			}
			all = append(all, p)
		}
		if len(all) > first && !s.atEnd() && !isBlank(s.peek()) {
			return nil, s.syntaxError()
		}
		lexemes = append(lexemes, Lexeme{word, slices.Clip(all[first:])})
	}
	return NewVector(lexemes)
}

// Words returns the lexemes in the text of a valid tsvector, without parsing their positions.
func Words(text string) iter.Seq[string] {
	return func(yield func(string) bool) {
		s := scanner{text: text, typeName: "tsvector"}
		for s.skipBlanks(); !s.atEnd(); s.skipBlanks() {
			if word, err := s.lexeme(":"); err != nil || !yield(word) {
				return
			}
			if s.accept(':') {
				for !s.atEnd() && !isBlank(s.peek()) {
					s.at++
				}
			}
		}
	}
}

// String returns the canonical text of v.
func (v Vector) String() string {
	text := make([]byte, 0, 256) // on the stack
	for i, l := range v {
		if i > 0 {
			text = append(text, ' ')
		}
		text = appendQuoted(text, l.Text)
		separator := byte(':')
		for _, p := range l.Positions {
			text, separator = strconv.AppendInt(append(text, separator), int64(p.place()), 10), ','
			if p.weight() > 0 {
				text = append(text, weightLetters[p.weight()])
			}
		}
	}
	return string(text)
}

func appendQuoted(dst []byte, word string) []byte {
	dst = append(dst, '\'')
	for i := range len(word) {
		if word[i] == '\'' || word[i] == '\\' {
			dst = append(dst, word[i])
		}
		dst = append(dst, word[i])
	}
	return append(dst, '\'')
}

// Concat returns v || other, in which the positions of other follow those of v. It changes other.
func (v Vector) Concat(other Vector) (Vector, error) {
	last := 0
	for _, l := range v {
		if n := len(l.Positions); n > 0 {
			last = max(last, l.Positions[n-1].place())
		}
	}
	for _, l := range other {
		for i, p := range l.Positions {
			l.Positions[i] = positionAt(p.place()+last, p.weight())
		}
	}
	return NewVector(slices.Concat(v, other))
}

// SetWeight gives all positions of l a weight.
func (l Lexeme) SetWeight(w Weight) {
	for i, p := range l.Positions {
		l.Positions[i] = positionAt(p.place(), w)
	}
}

// Filter keeps only the positions with one of the weights, and the lexemes that have any. It changes v.
func (v Vector) Filter(weights []Weight) Vector {
	for i := range v {
		v[i].Positions = slices.DeleteFunc(v[i].Positions, func(p Position) bool { return !slices.Contains(weights, p.weight()) })
	}
	return slices.DeleteFunc(v, func(l Lexeme) bool { return len(l.Positions) == 0 })
}

// Find returns the lexeme with a text, or with prefix all those that begin with it.
func (v Vector) Find(text string, prefix bool) Vector {
	from, _ := slices.BinarySearchFunc(v, text, func(l Lexeme, text string) int { return strings.Compare(l.Text, text) })
	to := from
	for to < len(v) && (v[to].Text == text || prefix && strings.HasPrefix(v[to].Text, text)) {
		to++
	}
	return v[from:to]
}
