package copyio

import (
	"errors"
	"unicode/utf8"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// maxShown is how many bytes of a value or line an error shows
// (MAX_COPY_DATA_DISPLAY).
const maxShown = 100

// shown cuts text to what an error shows, between characters.
func shown(text []byte) string {
	if len(text) <= maxShown {
		return string(text)
	}
	n := maxShown
	for n > 0 && !utf8.RuneStart(text[n]) {
		n--
	}
	return string(text[:n]) + "..."
}

// badFormat is the 22P04 of data that is not of the format.
func badFormat(format string, args ...any) *sqlerr.Error {
	return sqlerr.New(sqlerr.BadCopyFileFormat, format, args...)
}

// inColumn adds where a value stands to the error of reading it.
func (r *Reader) inColumn(err error, c *column, text []byte) error {
	var e *sqlerr.Error
	if !errors.As(err, &e) {
		return err
	}
	if r.options.Binary() {
		return e.WithContext("COPY %s, line %d, column %s", r.table, r.line, c.name)
	}
	return e.WithContext(`COPY %s, line %d, column %s: "%s"`, r.table, r.line, c.name, shown(text))
}

// inLine adds the line, when it is known where it ends, to an error.
func (r *Reader) inLine(err error, line []byte, whole bool) error {
	var e *sqlerr.Error
	if !errors.As(err, &e) {
		return err
	}
	if whole {
		return e.WithContext(`COPY %s, line %d: "%s"`, r.table, r.line, shown(line))
	}
	return e.WithContext("COPY %s, line %d", r.table, r.line)
}

// rowSource says where a row of the current batch came from.
type rowSource struct {
	line int64
	end  int // of the line's excerpt in Reader.excerpts
}

// noteRow records the line of the row that was just read. It keeps a copy of what an error would
// show, because the buffer may have moved on when a constraint rejects the row.
func (r *Reader) noteRow(line []byte) {
	r.excerpts = append(r.excerpts, line[:min(len(line), maxShown+1)]...)
	r.sources = append(r.sources, rowSource{line: r.line, end: len(r.excerpts)})
}

// AtRow adds a CONTEXT with the line number to an error about a row of the last batch. showLine
// adds the line's text too.
func (r *Reader) AtRow(err *sqlerr.Error, row int, showLine bool) *sqlerr.Error {
	if row < 0 || row >= len(r.sources) {
		return err
	}
	if r.layout.titleSkipped && r.sources[row].line == 2 {
		err = err.WithHint("%s", titleHint)
	}
	source, start := r.sources[row], 0
	if !showLine || r.options.Binary() {
		return err.WithContext("COPY %s, line %d", r.table, source.line)
	}
	if row > 0 {
		start = r.sources[row-1].end
	}
	return err.WithContext(`COPY %s, line %d: "%s"`, r.table, source.line, shown(r.excerpts[start:source.end]))
}
