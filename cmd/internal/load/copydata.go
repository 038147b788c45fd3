package load

import (
	"fmt"

	"github.com/dejaq/fasti/cmd/internal/record"
)

// copyData is an io.Reader that yields the rows of a file in the text format of COPY.
type copyData struct {
	im     *importer
	source *source
	reader record.Reader
	value  value
	rows   int64
	// buffer holds whole rows, of which the first sent bytes have been returned.
	buffer []byte
	sent   int
	// err is returned after the buffer.
	err error
}

func (d *copyData) Read(p []byte) (int, error) {
	if d.sent == len(d.buffer) {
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
		// Once a column holds text, only a JSON document could change its type.
		isSettled := c.rule.kind == asText && c.seen.has(isText) && cell.Kind != record.JSON
		if cell.Kind != record.Null && !isSettled {
			d.value.classify(cell, c.mayBeTime)
			if c.observe(d.value.traits, cell, d.reader) && !d.im.planStillHolds() {
				return errPlanChanged
			}
		}
		switch {
		case c.rule.target == "":
			continue
		case cell.Kind == record.Null:
			row = append(row, copyNull...)
		default:
			if row, err = d.im.appendCell(row, cell, &d.value, &c.rule); err != nil {
				return fmt.Errorf("%s, column %q: %.60q %w", d.reader.Position(), c.rule.target, cell.Text, err)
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
