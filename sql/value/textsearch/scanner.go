package textsearch

import (
	"strings"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// scanner reads the parts that the texts of vectors and queries have in common.
type scanner struct {
	text     string
	at       int
	typeName string // for errors
}

func isBlank(c byte) bool { return c == ' ' || '\t' <= c && c <= '\r' }
func isDigit(c byte) bool { return c-'0' < 10 }

func (s *scanner) atEnd() bool { return s.at >= len(s.text) }

// peek returns the next byte, or 0 at the end.
func (s *scanner) peek() byte {
	if s.atEnd() {
		return 0
	}
	return s.text[s.at]
}

func (s *scanner) accept(c byte) bool {
	if s.atEnd() || s.text[s.at] != c {
		return false
	}
	s.at++
	return true
}

func (s *scanner) skipBlanks() {
	for isBlank(s.peek()) {
		s.at++
	}
}

func (s *scanner) syntaxError() error {
	return sqlerr.New(sqlerr.SyntaxError, "syntax error in %s: \"%s\"", s.typeName, s.text)
}

// lexeme reads a quoted word, or a plain one that ends at a blank or at one of the delimiters.
func (s *scanner) lexeme(delimiters string) (string, error) {
	quoted := s.accept('\'')
	start := s.at
	var unescaped []byte // the word before start
	for ; !s.atEnd(); s.at++ {
		c := s.peek()
		if c == '\\' || quoted && c == '\'' && byteAt(s.text, s.at+1) == c {
			unescaped = append(unescaped, s.text[start:s.at]...)
			if s.at++; s.atEnd() {
				return "", sqlerr.New(sqlerr.SyntaxError, "there is no escaped character: \"%s\"", s.text)
			}
			start = s.at
			continue
		}
		// As in PostgreSQL, a plain word may begin with a colon.
		if quoted && c == '\'' || !quoted && (isBlank(c) || strings.IndexByte(delimiters, c) >= 0 && (c != ':' || s.at > start)) {
			break
		}
	}
	word := s.text[start:s.at]
	if unescaped != nil {
		word = string(unescaped) + word
	}
	if word == "" || quoted && !s.accept('\'') {
		return "", s.syntaxError()
	}
	return word, nil
}

// number reads digits. A large number is returned as some number above maxDistance.
func (s *scanner) number() (n int, ok bool) {
	for ; isDigit(s.peek()); s.at++ {
		n, ok = min(n*10+int(s.peek()-'0'), 2*maxDistance), true
	}
	return n, ok
}

// position reads a number with an optional weight.
func (s *scanner) position() (Position, error) {
	place, ok := s.number()
	if !ok {
		return 0, s.syntaxError()
	}
	if place == 0 {
		return 0, sqlerr.New(sqlerr.SyntaxError, "wrong position info in tsvector: \"%s\"", s.text)
	}
	w, ok := WeightOf(s.peek())
	if !ok {
		return positionAt(place, 0), nil
	}
	s.at++
	return positionAt(place, w), nil
}
