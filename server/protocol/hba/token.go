package hba

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf8"
)

const (
	maxBytes = 1 << 20
	maxDepth = 10
)

// Token is one element of a field.
type Token struct {
	Text string
	// isQuoted takes the special meaning from a keyword, and from a leading + or @.
	isQuoted bool
}

func (t Token) is(keyword string) bool { return !t.isQuoted && t.Text == keyword }

// line is a line that is not empty, together with the lines that continue it.
type line struct {
	number int
	fields [][]Token
	err    error
}

// tokenizer reads one file and those that it includes.
type tokenizer struct {
	// readFile returns at most limit+1 bytes of a file.
	readFile func(path string, limit int) ([]byte, error)
	// content is all that has been read.
	content []byte
}

// readRegularFile is the readFile of the real file system.
func readRegularFile(path string, limit int) ([]byte, error) {
	// Opening a pipe could block, and a pipe cannot be read again.
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(io.LimitReader(f, int64(limit)+1))
	return content, errors.Join(err, f.Close())
}

func (t *tokenizer) lines(path string, depth int) (lines []line, err error) {
	content, err := t.readFile(path, max(0, maxBytes-len(t.content)))
	if err != nil {
		return nil, err
	}
	if t.content = append(t.content, content...); len(t.content) > maxBytes {
		return nil, fmt.Errorf("the rules have more than %d bytes", maxBytes)
	}
	// Editors on Windows begin a file with a byte order mark.
	physical := strings.Split(strings.TrimPrefix(string(content), "\ufeff"), "\n")
	for i := 0; i < len(physical); i++ {
		l := line{number: i + 1}
		var text strings.Builder
		for ; ; i++ {
			// As in PostgreSQL, a backslash also continues a comment or a quoted name.
			part, isContinued := strings.CutSuffix(strings.TrimRight(physical[i], "\r"), `\`)
			if text.WriteString(part); !isContinued || i+1 == len(physical) {
				break
			}
		}
		if l.fields, l.err = t.fields(text.String(), path, depth); l.fields != nil || l.err != nil {
			lines = append(lines, l)
		}
		if l.err != nil && depth > 0 {
			break // or a file that includes itself on several lines would be read an exponential number of times
		}
	}
	return lines, nil
}

// fields splits a line of the file at path. Tokens with a comma between them form one field.
func (t *tokenizer) fields(text, path string, depth int) (fields [][]Token, err error) {
	for isContinued := false; ; {
		if text = strings.TrimLeft(text, " \t\r,"); text == "" || text[0] == '#' {
			return fields, nil
		}
		var token Token
		token, text = nextToken(text)
		if !utf8.ValidString(token.Text) || strings.Contains(token.Text, "\x00") {
			return nil, errors.New("invalid byte sequence for encoding \"UTF8\"")
		}
		tokens := []Token{token}
		if name, ok := strings.CutPrefix(token.Text, "@"); ok && name != "" && !token.isQuoted {
			if tokens, err = t.include(name, path, depth); err != nil {
				return nil, err
			}
		}
		if isContinued {
			fields[len(fields)-1] = append(fields[len(fields)-1], tokens...)
		} else {
			fields = append(fields, tokens)
		}
		isContinued = strings.HasPrefix(text, ",")
	}
}

// nextToken cuts the token off the start of a text. Inside double quotes, two of them stand for one.
func nextToken(text string) (token Token, rest string) {
	var b strings.Builder
	inQuotes, i := false, 0
	for ; i < len(text) && (inQuotes || !strings.ContainsRune(" \t\r,#", rune(text[i]))); i++ {
		switch {
		case text[i] != '"':
			b.WriteByte(text[i])
		case inQuotes && strings.HasPrefix(text[i+1:], `"`):
			b.WriteByte('"')
			i++
		default:
			inQuotes = !inQuotes
		}
	}
	return Token{Text: b.String(), isQuoted: text[0] == '"'}, text[i:]
}

// include returns all tokens of the file that @name means in the file at path.
func (t *tokenizer) include(name, path string, depth int) (tokens []Token, err error) {
	included := name
	if !filepath.IsAbs(name) {
		included = filepath.Join(filepath.Dir(path), name)
	}
	if depth == maxDepth {
		return nil, fmt.Errorf("could not open secondary authentication file \"@%s\": maximum nesting depth exceeded", name)
	}
	lines, err := t.lines(included, depth+1)
	if err != nil {
		return nil, fmt.Errorf("could not open secondary authentication file \"@%s\" as \"%s\": %w", name, included, err)
	}
	for _, l := range lines {
		if l.err != nil {
			return nil, l.err
		}
		for _, field := range l.fields {
			tokens = append(tokens, field...)
		}
	}
	if tokens == nil { // it may be half written, and list roles that are rejected
		return nil, fmt.Errorf("secondary authentication file \"@%s\" is empty", name)
	}
	return tokens, nil
}
