package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/dejaq/fasti/server/protocol/record"
)

var errRowTooLong = fmt.Errorf("the row is longer than %d MiB; a closing quotation mark may be missing", record.MaxRowBytes>>20)

// lineReader reads lines and counts them.
type lineReader struct {
	in  *bufio.Reader
	end byte
	// decoder checks the lines. It is nil while sniffing.
	decoder *decoder
	number  int64
	long    []byte
}

// next returns a line with its ending. The line is valid until the next call.
func (l *lineReader) next() ([]byte, error) {
	line, err := l.in.ReadSlice(l.end)
	if err == nil || len(line) > 0 {
		l.number++
	}
	if err != nil && errors.Is(err, bufio.ErrBufferFull) {
		l.long = append(l.long[:0], line...)
		for errors.Is(err, bufio.ErrBufferFull) {
			line, err = l.in.ReadSlice(l.end)
			if l.long = append(l.long, line...); len(l.long) > record.MaxRowBytes {
				return nil, atLine(l.number, errRowTooLong)
			}
		}
		line = l.long
	}
	if err != nil && (err != io.EOF || len(line) == 0) {
		return nil, err
	}
	if l.decoder != nil {
		if err := l.decoder.checkText(line); err != nil {
			return nil, atLine(l.number, err)
		}
	}
	return line, nil
}

func atLine(number int64, err error) error { return fmt.Errorf("line %d: %w", number, err) }

type field struct {
	text     []byte
	isQuoted bool
}

func (f field) isEmpty() bool { return len(bytes.TrimSpace(f.text)) == 0 }

// splitter cuts lines into the fields of RFC 4180. It also allows spaces around a quoted field, and
// quotation marks inside an unquoted one.
type splitter struct {
	lines     *lineReader
	delimiter byte
	noQuotes  bool
	// isAligned means that the delimiter, a space, may be repeated. squeezed is the line without that.
	isAligned bool
	squeezed  []byte
	// firstLine is the line on which the last record began.
	firstLine int64
	fields    []field
	// unquoted holds the fields of a record with quotes, and ends has the end of each.
	unquoted []byte
	ends     []int
}

// newSampleSplitter returns a splitter for the lines of a sample that follow the first skip lines.
func newSampleSplitter(sample []byte, end, delimiter byte, skip int64, o Options) *splitter {
	lines := &lineReader{in: bufio.NewReader(bytes.NewReader(sample)), end: end}
	for lines.number < skip {
		if _, err := lines.next(); err != nil {
			break // the splitter meets the end too
		}
	}
	return &splitter{lines: lines, delimiter: delimiter, noQuotes: o.NoQuotes, isAligned: o.Aligned}
}

var errTooManyFields = fmt.Errorf("the row has more than %d fields", record.MaxColumns)

// next returns the fields of a record, which are valid until the next call.
func (s *splitter) next() ([]field, error) {
	line, err := s.lines.next()
	if err != nil {
		return nil, err
	}
	s.firstLine, s.fields = s.lines.number, s.fields[:0]
	if s.isAligned {
		line = s.squeeze(line)
	}
	if !s.noQuotes && bytes.IndexByte(line, '"') >= 0 {
		return s.splitQuoted(line)
	}
	line = trimLineEnd(line)
	start := 0
	for i, c := range line {
		if c == s.delimiter {
			if s.fields = append(s.fields, field{text: line[start:i]}); len(s.fields) > record.MaxColumns {
				return nil, atLine(s.firstLine, errTooManyFields)
			}
			start = i + 1
		}
	}
	s.fields = append(s.fields, field{text: line[start:]})
	return s.fields, nil
}

// squeeze leaves one space between the fields of a line, and none around them.
func (s *splitter) squeeze(line []byte) []byte {
	s.squeezed = s.squeezed[:0]
	isQuoted, hasGap := false, false
	for _, c := range line {
		if !isQuoted && (c == ' ' || c == '\t' || c == '\r' || c == '\n') {
			hasGap = len(s.squeezed) > 0
			continue
		}
		if hasGap {
			s.squeezed = append(s.squeezed, ' ')
		}
		s.squeezed, hasGap = append(s.squeezed, c), false
		if c == '"' && !s.noQuotes {
			isQuoted = !isQuoted
		}
	}
	return s.squeezed
}

func trimLineEnd(line []byte) []byte {
	for len(line) > 0 && (line[len(line)-1] == '\n' || line[len(line)-1] == '\r') {
		line = line[:len(line)-1]
	}
	return line
}

func (s *splitter) splitQuoted(line []byte) ([]field, error) {
	s.unquoted, s.ends = s.unquoted[:0], s.ends[:0]
	for more := true; more; {
		if len(s.fields) > record.MaxColumns {
			return nil, atLine(s.firstLine, errTooManyFields)
		}
		padded := s.skipSpaces(line)
		isQuoted := len(padded) > 0 && padded[0] == '"'
		if isQuoted {
			rest, err := s.readQuoted(padded[1:])
			if err != nil {
				return nil, err
			}
			line = s.skipSpaces(rest)
			if more = len(trimLineEnd(line)) > 0; more {
				if line[0] != s.delimiter {
					return nil, atLine(s.firstLine, errors.New(`text follows a closing quotation mark; write "" for a quotation mark inside a field, or use --no-quotes`))
				}
				line = line[1:]
			}
		} else {
			var text []byte
			if text, line, more = bytes.Cut(line, []byte{s.delimiter}); !more {
				text = trimLineEnd(text)
			}
			s.unquoted = append(s.unquoted, text...)
		}
		s.fields, s.ends = append(s.fields, field{isQuoted: isQuoted}), append(s.ends, len(s.unquoted))
	}
	start := 0
	for i, end := range s.ends {
		s.fields[i].text, start = s.unquoted[start:end], end
	}
	return s.fields, nil
}

func (s *splitter) skipSpaces(line []byte) []byte {
	for len(line) > 0 && line[0] == ' ' && s.delimiter != ' ' {
		line = line[1:]
	}
	return line
}

// readQuoted reads up to the closing quotation mark, which may be on a later line, and returns the
// rest of that line.
func (s *splitter) readQuoted(line []byte) ([]byte, error) {
	for {
		text, rest, found := bytes.Cut(line, []byte{'"'})
		if s.unquoted = append(s.unquoted, text...); len(s.unquoted) > record.MaxRowBytes {
			return nil, atLine(s.firstLine, errRowTooLong)
		}
		switch {
		case !found:
			var err error
			if line, err = s.lines.next(); errors.Is(err, io.EOF) {
				return nil, atLine(s.firstLine, errors.New("a quotation mark is never closed; if it is part of the text, use --no-quotes"))
			} else if err != nil {
				return nil, err
			}
		case len(rest) > 0 && rest[0] == '"':
			s.unquoted, line = append(s.unquoted, '"'), rest[1:]
		default:
			return rest, nil
		}
	}
}
