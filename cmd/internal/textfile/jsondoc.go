package textfile

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/dejaq/fasti/server/protocol/record"
)

// This file finds the rows of JSON that is not written with one object on each line. It does not use
// json.Decoder, because that refuses Python's NaN, counts no lines and buffers a value of any size.

// maxRowsDepth is how deep in a document the array of rows is sought.
const maxRowsDepth = 3

// jsonDocument yields the objects of a file: those at the top, the elements of arrays at the top, or the
// elements of the array that path leads to.
type jsonDocument struct {
	lines *lineReader
	path  []string
	// depth is the length of the path to the object whose members are being skipped.
	depth int
	// isGuessed means that the user has not named the path, so that other rows must not be passed over.
	isGuessed bool
	// areLinks means that the guessed rows look like the links that a service adds to its answer.
	areLinks bool
	// isInArray means that the next token is an element, a comma or the closing bracket. hasElement means a comma is due.
	isInArray, hasElement bool
	hasEntered            bool
	// skipped is the first member that was left out.
	skipped      string
	skippedCount int64
	// firstLine is the line on which the last value began.
	firstLine int64
	value     []byte
}

// newJSONDocument takes the path from the option, or else from a sample that starts the only object of the file.
func newJSONDocument(lines *lineReader, sample []byte, option string) *jsonDocument {
	d := &jsonDocument{lines: lines}
	switch sample = bytes.TrimSpace(sample); {
	case option == ".":
	case option != "":
		d.path = strings.Split(strings.TrimPrefix(option, "."), ".")
	case bytes.HasPrefix(sample, []byte("{")):
		first := &jsonDocument{lines: &lineReader{in: bufio.NewReader(bytes.NewReader(sample)), end: lines.end}}
		if object, err := first.cutValue(); err != nil || len(object) == len(sample) {
			d.path, d.isGuessed = findRows(gjson.ParseBytes(sample), maxRowsDepth)
			d.areLinks = d.isGuessed && namesLinks.MatchString(d.path[len(d.path)-1]) && gjson.GetBytes(sample, strings.Join(d.path, ".")+".0.rel").Exists()
		}
	}
	lines.number = 1
	return d
}

var (
	arrayOfObjects = regexp.MustCompile(`^\[\s*\{`)
	arrayOfRows    = regexp.MustCompile(`^\[\s*[{\[]`)
	anyArray       = regexp.MustCompile(`^\[`)
	// describesColumns matches the names under which services list the columns of a result.
	describesColumns = regexp.MustCompile(`(?i)column|^(cols|fields|headers?|schema|meta(data)?)$`)
	// namesRows and namesAsides match the usual members of a page of results.
	namesRows   = regexp.MustCompile(`(?i)^(data|results?|items|records|rows|values?|entries|hits|features|content|elements)$`)
	namesAsides = regexp.MustCompile(`(?i)^_?(links|errors|warnings|facets|filters?|included|sort|pages|paging|pagination)$`)
	namesLinks  = regexp.MustCompile(`(?i)^_?links$`)
	emptyArray  = regexp.MustCompile(`^\[\s*\]`)
)

// findRows returns the path to the first array of objects in a value.
func findRows(value gjson.Result, depth int) (path []string, ok bool) {
	return findArray(value, depth, arrayOfObjects)
}

func findArray(value gjson.Result, depth int, start *regexp.Regexp) (path []string, ok bool) {
	if value.IsArray() {
		return nil, start.MatchString(value.Raw)
	}
	if value.IsObject() && depth > 0 {
		value.ForEach(func(key, member gjson.Result) bool {
			if path, ok = findArray(member, depth-1, start); ok {
				path = slices.Insert(path, 0, key.Str)
			}
			return !ok
		})
	}
	return path, ok
}

// next returns the next row, which is not validated yet.
func (d *jsonDocument) next() ([]byte, error) {
	for {
		c, err := d.peek()
		switch {
		case errors.Is(err, io.EOF) && d.isInArray:
			return nil, d.expect(']')
		case err != nil:
			return nil, err
		case d.isInArray && c == ']':
			d.isInArray = false
			if err = d.expect(']'); err == nil {
				err = d.leave()
			}
		case d.isInArray:
			if d.hasElement {
				if err := d.expect(','); err != nil {
					return nil, err
				}
			}
			d.hasElement = true
			return d.cutValue()
		case d.isGuessed && d.hasEntered:
			err = atLine(d.lines.number, errors.New("a second document begins; use --json-rows with the member that has the rows, or with . if each document is a row"))
		case c == '[' || d.path != nil:
			err = d.enter()
		default:
			return d.cutValue()
		}
		if err != nil {
			return nil, err
		}
	}
}

// enter reads up to the first element of the array of rows.
func (d *jsonDocument) enter() error {
	for depth, wanted := range d.path {
		d.depth = depth
		for separator := byte('{'); ; separator = ',' {
			if c, _ := d.peek(); c == '}' {
				return atLine(d.lines.number, fmt.Errorf("the document has no member %q", wanted))
			}
			key, err := d.readKey(separator)
			if err == nil && key == wanted {
				break
			}
			if err == nil {
				err = d.skipMember(key)
			}
			if err != nil {
				return err
			}
		}
	}
	d.isInArray, d.hasElement, d.hasEntered = true, false, true
	return d.expect('[')
}

// leave reads the rest of the objects around the array of rows.
func (d *jsonDocument) leave() error {
	for d.depth = len(d.path) - 1; d.depth >= 0; d.depth-- {
		for c, _ := d.peek(); c == ','; c, _ = d.peek() {
			key, err := d.readKey(',')
			if err == nil {
				err = d.skipMember(key)
			}
			if err != nil {
				return err
			}
		}
		if err := d.expect('}'); err != nil {
			return err
		}
	}
	if guess := strings.Join(d.path, "."); d.areLinks {
		return record.Undecided(fmt.Sprintf("the objects in %q seem to be links, and the document has no other rows", guess),
			record.Reading{Flag: fmt.Sprintf("--json-rows %q", guess), Value: "a row for each link"}, record.Reading{Flag: "--json-rows .", Value: "the document as one row"})
	}
	return nil
}

// readKey reads a separator, the key of a member and its colon.
func (d *jsonDocument) readKey(separator byte) (key string, _ error) {
	if err := d.expect(separator); err != nil {
		return "", err
	}
	text, err := d.cutValue()
	if err != nil {
		return "", err
	}
	if err := json.Unmarshal(text, &key); err != nil {
		return "", atLine(d.firstLine, fmt.Errorf("invalid JSON: %w", err))
	}
	return key, d.expect(':')
}

func (d *jsonDocument) skipMember(key string) error {
	text, err := d.cutValue()
	if err != nil {
		return err
	}
	if err := d.lines.decoder.checkText(text); err != nil {
		return atLine(d.firstLine, err)
	}
	if text, err = validJSON(text); err != nil {
		return atLine(d.firstLine, err)
	}
	if err := d.checkIsNoRival(key, gjson.ParseBytes(text)); err != nil {
		return atLine(d.firstLine, err)
	}
	if d.skippedCount++; d.skipped == "" {
		d.skipped = key
	}
	return nil
}

// checkIsNoRival fails if a member could have the rows as well as the one that was guessed.
func (d *jsonDocument) checkIsNoRival(key string, member gjson.Result) error {
	if !d.isGuessed {
		return nil
	}
	rival, guess := arrayOfRows, strings.Join(d.path, ".")
	if slices.ContainsFunc(d.path, describesColumns.MatchString) {
		rival = anyArray
	}
	if _, isRival := findArray(member, maxRowsDepth, rival); !isRival {
		return d.checkIsNoEmptyPage(key, member)
	}
	other := record.Reading{Value: fmt.Sprintf("the rows are in %q, and must be turned into objects first", key)}
	if inner, ok := findRows(member, maxRowsDepth); ok {
		path := strings.Join(slices.Concat(d.path[:d.depth], []string{key}, inner), ".")
		other = record.Reading{Flag: fmt.Sprintf("--json-rows %q", path), Value: "a row for each object in " + path}
	}
	return record.Undecided(fmt.Sprintf("both %q and %q could have the rows", guess, key),
		record.Reading{Flag: fmt.Sprintf("--json-rows %q", guess), Value: "a row for each object in " + guess}, other)
}

// checkIsNoEmptyPage fails if the names suggest that a member without elements is the place of the rows. Most
// empty arrays, such as one of errors, raise no doubt.
func (d *jsonDocument) checkIsNoEmptyPage(key string, member gjson.Result) error {
	inner, isEmpty := findArray(member, maxRowsDepth, emptyArray)
	path, guessed := slices.Concat(d.path[:d.depth], []string{key}, inner), d.path[len(d.path)-1]
	name := path[len(path)-1]
	// What a service echoes of its request, such as the values of a filter, is no page.
	isPage := len(inner) == 0 || len(inner) == 1 && !namesAsides.MatchString(key)
	isLikelier := isPage && namesRows.MatchString(name) && !namesRows.MatchString(guessed) || namesAsides.MatchString(guessed) && !namesAsides.MatchString(name)
	isNull := member.Type == gjson.Null && namesRows.MatchString(name) && namesAsides.MatchString(guessed)
	if !isNull && (!isEmpty || !isLikelier) {
		return nil
	}
	guess := strings.Join(d.path, ".")
	return record.Undecided(fmt.Sprintf("both %q and %q could have the rows", guess, key),
		record.Reading{Flag: fmt.Sprintf("--json-rows %q", guess), Value: "a row for each object in " + guess},
		record.Reading{Value: fmt.Sprintf("the document has no rows, because %q is empty", strings.Join(path, "."))})
}

// peek skips white space, and returns the next byte without consuming it.
func (d *jsonDocument) peek() (byte, error) {
	for {
		c, err := d.lines.in.ReadByte()
		switch {
		case err != nil:
			return 0, err
		case c == d.lines.end:
			d.lines.number++
		case !isJSONSpace(c):
			return c, d.lines.in.UnreadByte()
		}
	}
}

func isJSONSpace(c byte) bool { return c == ' ' || c == '\t' || c == '\r' || c == '\n' }

var errJSONCutShort = errors.New("invalid JSON: the file ends inside a value")

func (d *jsonDocument) expect(wanted byte) error {
	switch c, err := d.peek(); {
	case errors.Is(err, io.EOF):
		return atLine(d.lines.number, errJSONCutShort)
	case err != nil:
		return err
	case c != wanted:
		return atLine(d.lines.number, fmt.Errorf("invalid JSON, or no array of rows: %q stands where %q is expected", c, wanted))
	}
	_, err := d.lines.in.Discard(1)
	return err
}

// cutValue returns the next value, which is valid until the next call. It only matches brackets and quotes.
func (d *jsonDocument) cutValue() ([]byte, error) {
	_, err := d.peek()
	d.firstLine, d.value = d.lines.number, d.value[:0]
	depth, isInString, isEscaped := 0, false, false
	for err == nil {
		var c byte
		if c, err = d.lines.in.ReadByte(); err != nil {
			break
		}
		endsValue := false
		switch {
		case isInString && c == d.lines.end:
			return nil, atLine(d.lines.number, errors.New("invalid JSON: a string is not closed"))
		case isEscaped:
			isEscaped = false
		case c == '"':
			isInString = !isInString
			endsValue = !isInString && depth == 0
		case isInString:
			isEscaped = c == '\\'
		case c == '{' || c == '[':
			depth++
		case depth == 0 && (c == ',' || c == '}' || c == ']' || isJSONSpace(c)): // the end of a number or a word
			return d.value, d.lines.in.UnreadByte()
		case c == '}' || c == ']':
			depth--
			endsValue = depth == 0
		case c == d.lines.end:
			d.lines.number++
		}
		if d.value = append(d.value, c); endsValue {
			return d.value, nil
		}
		if len(d.value) > record.MaxRowBytes {
			return nil, atLine(d.firstLine, fmt.Errorf("the value is longer than %d MiB; if it has the rows, name it with --json-rows", record.MaxRowBytes>>20))
		}
	}
	if errors.Is(err, io.EOF) {
		err = atLine(d.firstLine, errJSONCutShort)
	}
	return nil, err
}

func (d *jsonDocument) notes() []string {
	if d.path == nil {
		return nil
	}
	note := fmt.Sprintf("the rows are those of the member %q", strings.Join(d.path, "."))
	if d.skipped != "" {
		note += fmt.Sprintf("; other members, such as %q, were left out", d.skipped)
	}
	return []string{note}
}
