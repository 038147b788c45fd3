package load

import (
	"bytes"
	"fmt"
	"io"
	"math"

	"github.com/dejaq/fasti/server/protocol/record"
)

// copyData is an io.Reader that yields the rows of a file in the text format of COPY.
type copyData struct {
	im     *importer
	source *source
	reader record.Reader
	value  value
	rows   int64
	// lastTimes has an entry for each column, which is used if the column holds times.
	lastTimes []convertedCell
	// buffer holds whole rows, of which the first sent bytes have been returned.
	buffer []byte
	sent   int
	// budget is the number of bytes after which Read reports io.EOF at the end of a row. Raising it
	// continues the file.
	budget int64
	// err is returned after the buffer.
	err error
}

// maxTimeBytes bounds the cells in lastTimes, which could be padded with any number of spaces.
const maxTimeBytes = 64

type convertedCell struct {
	cell      record.Cell
	converted []byte
}

func (im *importer) newCopyData(s *source, r record.Reader) *copyData {
	return &copyData{im: im, source: s, reader: r, budget: math.MaxInt64, lastTimes: make([]convertedCell, len(s.columns))}
}

func (d *copyData) Read(p []byte) (int, error) {
	if d.sent == len(d.buffer) {
		if d.budget <= 0 {
			return 0, io.EOF
		}
		d.buffer, d.sent = d.buffer[:0], 0
		// Stopping short of p's size avoids sending a few remaining bytes as a message of their own.
		for d.err == nil && len(d.buffer) <= len(p)-len(p)/16 {
			d.err = d.appendRow()
		}
		if len(d.buffer) == 0 {
			return 0, d.err
		}
	}
	n := copy(p, d.buffer[d.sent:])
	d.sent += n
	d.budget -= int64(n)
	return n, nil
}

func (d *copyData) appendRow() error {
	cells, err := d.reader.Next()
	if err != nil {
		return err
	}
	if len(cells) > len(d.source.columns) { // a new key in JSON Lines
		return errPlanChanged
	}
	row := d.buffer
	for i, c := range d.source.columns {
		var cell record.Cell
		if i < len(cells) {
			cell = cells[i]
		}
		if cell.Untrimmed != nil && c.rule.kind == asText && c.rule.target != "" && d.im.existing != nil {
			cell = record.Cell{Text: cell.Untrimmed, Kind: record.Untyped}
		}
		if c.rule.kind.isTime() && cell.Kind != record.Null {
			// Neighbouring rows often have the same time, and reading it is the largest cost.
			if last := &d.lastTimes[i]; cell.Kind == last.cell.Kind && bytes.Equal(cell.Text, last.cell.Text) {
				row = append(append(row, last.converted...), '\t')
				continue
			}
		}
		// Once a column holds text, only a JSON document could change its type.
		isSettled := c.rule.kind == asText && c.seen.has(isText) && cell.Kind != record.JSON
		if cell.Kind != record.Null && !isSettled {
			d.value.classify(cell)
			if c.observe(d.value.traits, cell, d.reader) && !d.im.planStillHolds() {
				return errPlanChanged
			}
		}
		switch {
		case c.rule.target == "":
			if cell.Kind != record.Null && !c.isFromPath {
				d.source.omissions.Add("cell(s) of skipped columns", 1)
			}
			continue
		case cell.Kind == record.Null:
			row = append(row, copyNull...)
		case c.rule.kind.isNumber() && d.value.traits&^timeReadings == isNumber: // a plain integer
			row = append(row, d.value.point...)
		default:
			start := len(row)
			if row, err = d.im.appendCell(row, cell, &d.value, &c.rule); err != nil {
				if deriving, ok := d.reader.(*derivingReader); ok && i == 0 {
					deriving.countTimeless()
					row = append(d.buffer, copyNull...)
					break
				}
				return fmt.Errorf("%s, column %q: %.60q %w", d.reader.Position(), c.rule.target, cell.Text, err)
			}
			if c.rule.kind.isNumber() && d.value.traits.has(isAmount) {
				if earlier := d.im.currencies[c.rule.target]; earlier == "" {
					d.im.currencies[c.rule.target] = string(d.value.currency)
				} else if earlier != string(d.value.currency) {
					return fmt.Errorf("%s, column %q: %.60q is not in %s, as earlier amounts are; load the column as text", d.reader.Position(), c.rule.target, cell.Text, earlier)
				}
			}
			if c.rule.kind == asTimestampTZ && d.im.localZone != nil {
				c.clock.check(row[start:], d.im.localZone, d.reader)
			}
			if last := &d.lastTimes[i]; c.rule.kind.isTime() && len(cell.Text) <= maxTimeBytes {
				last.cell = record.Cell{Text: append(last.cell.Text[:0], cell.Text...), Kind: cell.Kind}
				last.converted = append(last.converted[:0], row[start:]...)
			}
		}
		row = append(row, '\t')
	}
	row[len(row)-1] = '\n'
	d.buffer = row
	d.rows++
	return nil
}

// planStillHolds reports whether the traits seen so far lead to the plan that is being loaded.
func (im *importer) planStillHolds() bool {
	p, err := makePlan(&im.Options, im.existing, im.sources)
	if err != nil || !p.equal(im.plan) {
		return false
	}
	im.plan = p // it may have more notes
	return true
}
