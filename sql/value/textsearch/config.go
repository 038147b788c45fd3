package textsearch

import (
	"slices"
	"strings"

	"github.com/blevesearch/snowballstem"
	"github.com/blevesearch/snowballstem/english"

	"github.com/dejaq/fasti/kv/base/unicode15"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Config is a text search configuration. Its value is its OID in pg_ts_config.
type Config uint32

const (
	// Simple only turns words into lower case.
	Simple Config = 3748
	// English also drops stop words, and reduces the other words to their stems.
	English Config = 13164
)

// ConfigNamed returns the configuration with a name, which may be qualified.
func ConfigNamed(name string) (c Config, ok bool) {
	switch strings.TrimPrefix(strings.ToLower(name), "pg_catalog.") {
	case "simple":
		return Simple, true
	case "english":
		return English, true
	}
	return 0, false
}

// Name returns the name of c, or "" if it is one of PostgreSQL's other configurations.
func (c Config) Name() string { return map[Config]string{Simple: "simple", English: "english"}[c] }

// UnsupportedConfig is the error for PostgreSQL's other configurations.
func UnsupportedConfig(name string) error {
	return sqlerr.NotSupported("text search configuration \"%s\"", name).WithHint("Use \"simple\" or \"english\".")
}

// englishStopWords is Snowball's list of English stop words, as PostgreSQL uses it. It is sorted.
var englishStopWords = strings.Fields(`a about above after again against all am an and any are as at be because been
	before being below between both but by can did do does doing don down during each few for from further had has
	have having he her here hers herself him himself his how i if in into is it its itself just me more most my
	myself no nor not now of off on once only or other our ours ourselves out over own s same she should so some
	such t than that the their theirs them themselves then there these they this those through to too under until
	up very was we were what when where which while who whom why will with you your yours yourself yourselves`)

// maxStemmedBytes is the length above which PostgreSQL no longer takes a token for a word of a language.
const maxStemmedBytes = 1000

// normalizer turns tokens into lexemes.
type normalizer struct {
	config  Config
	stemmer *snowballstem.Env // made when it is first needed
}

// lexeme returns the lexeme of a token, or "" for a stop word.
func (n *normalizer) lexeme(token string, isWord bool) string {
	token = unicode15.Lower(token)
	if n.config != English || !isWord || len(token) > maxStemmedBytes {
		return token
	}
	if _, isStopWord := slices.BinarySearch(englishStopWords, token); isStopWord {
		return ""
	}
	if n.stemmer == nil {
		n.stemmer = snowballstem.NewEnv("")
	}
	n.stemmer.SetCurrent(token)
	english.Stem(n.stemmer)
	return n.stemmer.Current()
}

// eachLexeme calls f with the lexemes of a text and their places, which count from 1. It returns
// the number of places, including those of stop words.
func (c Config) eachLexeme(text string, work Work, f func(lexeme string, place int) error) (places int, err error) {
	n := normalizer{config: c}
	for token, isWord := range tokens(text) {
		if err := work(len(token) + tokenCost); err != nil {
			return 0, err
		}
		if token == "" || len(token) > maxLexemeBytes {
			continue
		}
		places++
		if token = n.lexeme(token, isWord); token == "" {
			continue
		}
		if err := f(token, places); err != nil {
			return 0, err
		}
	}
	return places, nil
}

// ToVector is to_tsvector. Several texts are the values of a JSON document; an unused place between
// them keeps a phrase from matching across two.
func (c Config) ToVector(work Work, texts ...string) (Vector, error) {
	// Repeated words are merged at once, so that the memory is bounded by the size of a vector.
	var set lexemeSet
	size, offset := 0, 0
	for _, text := range texts {
		found := false
		places, err := c.eachLexeme(text, work, func(lexeme string, place int) error {
			l := set.find(lexeme)
			if l == nil {
				if size += len(lexeme); size > maxVectorBytes {
					return sqlerr.New(sqlerr.ProgramLimitExceeded, "string is too long for tsvector (%d bytes, max %d bytes)", size, maxVectorBytes)
				}
				l = set.add(lexeme)
			}
			// PostgreSQL keeps one position fewer here than the type allows.
			if found = true; len(l.Positions) < maxPositions-1 {
				l.Positions = append(l.Positions, positionAt(offset+place, 0))
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
		if offset += places; found {
			offset++
		}
	}
	return NewVector(set.lexemes)
}

// fewLexemes is up to how many lexemes a linear search is faster than a map.
const fewLexemes = 12

// lexemeSet collects distinct lexemes. It needs only two allocations for a short text, such as a log line.
type lexemeSet struct {
	lexemes []Lexeme
	numbers map[string]int // the index in lexemes, of those after the first fewLexemes
	spare   []Position     // memory for the first positions of further lexemes
}

// find returns the lexeme with a text, or nil. It is valid until the next add.
func (s *lexemeSet) find(text string) *Lexeme {
	for i := range min(len(s.lexemes), fewLexemes) {
		if s.lexemes[i].Text == text {
			return &s.lexemes[i]
		}
	}
	if i, ok := s.numbers[text]; ok {
		return &s.lexemes[i]
	}
	return nil
}

// add returns a new lexeme without positions.
func (s *lexemeSet) add(text string) *Lexeme {
	n := len(s.lexemes)
	if n == fewLexemes {
		s.numbers = map[string]int{}
	}
	if n >= fewLexemes {
		s.numbers[text] = n
	}
	if len(s.spare) == 0 {
		s.lexemes, s.spare = slices.Grow(s.lexemes, fewLexemes), make([]Position, fewLexemes)
	}
	s.lexemes, s.spare = append(s.lexemes, Lexeme{text, s.spare[:0:1]}), s.spare[1:]
	return &s.lexemes[n]
}
