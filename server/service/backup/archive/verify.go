package archive

import (
	"bytes"
	"context"
	"fmt"

	"github.com/dejaq/fasti/meta/schema"
	protocol "github.com/dejaq/fasti/server/service/backup"
	"github.com/dejaq/fasti/server/service/backup/place"
)

// Verify plans the restore of a backup, reads every file, and checks the checksums and the numbers
// of rows. It calls note with everything that a restore would leave out or change.
func Verify(ctx context.Context, p place.Place, m *Manifest, progress Progress, note func(string)) error {
	d, err := newDownloader(p)
	if err != nil {
		return err
	}
	defer d.close()
	advance := progress("verifying", m.Size())
	var catalog limitedBuffer
	if err := d.copy(ctx, &catalog, m.Catalog, advance); err != nil {
		return fmt.Errorf("catalog: %w", err)
	}
	if err := rehearse(m, catalog.data, note); err != nil {
		return err
	}
	for i := range m.Tables {
		t := &m.Tables[i]
		var lines lineCounter
		err := d.copy(ctx, &lines, t.files(), advance)
		if err == nil {
			err = t.checkRows(lines.count)
		}
		if err != nil {
			return fmt.Errorf("table %s: %w", t, err)
		}
	}
	return nil
}

// rehearse plans a restore into a new cluster, and checks that the manifest has the plan's tables.
func rehearse(m *Manifest, catalog []byte, note func(string)) error {
	plan, err := protocol.Rehearse(catalog)
	if err != nil {
		return fmt.Errorf("this release cannot restore the backup: %w", err)
	}
	listed := map[schema.TableID]bool{}
	for _, t := range m.Tables {
		if listed[t.ID] = true; t.RowsSkipped {
			note(t.skippedNote())
		}
	}
	for _, part := range plan.Parts {
		for id := range part.Tables {
			if !listed[id] {
				return errUnlisted(id)
			}
		}
	}
	for _, text := range plan.Notes {
		note("in the plan for a restore, " + text)
	}
	return nil
}

func errUnlisted(id schema.TableID) error {
	return fmt.Errorf("the backup is damaged: the manifest lacks the table with the ID %d", id)
}

// lineCounter counts the rows of COPY's text format, in which a newline in a value is escaped.
type lineCounter struct {
	count int64
	// length is that of the unfinished line.
	length int
}

// Write implements io.Writer. It refuses a line that a restore would refuse.
func (c *lineCounter) Write(data []byte) (int, error) {
	for line := range bytes.Lines(data) {
		if c.length += len(line); c.length > protocol.MaxLineBytes {
			return 0, fmt.Errorf("the text of a row exceeds %d bytes, so it cannot be restored", protocol.MaxLineBytes)
		}
		if line[len(line)-1] == '\n' {
			c.count, c.length = c.count+1, 0
		}
	}
	return len(data), nil
}

func (t *Table) checkRows(found int64) error {
	if found != t.Rows() {
		return fmt.Errorf("the backup is damaged: its files have %d rows instead of %d", found, t.Rows())
	}
	return nil
}
