package migrate

import (
	"bytes"
	"context"
	"fmt"

	"github.com/cespare/xxhash/v2"
)

// A checksum summarizes rows in any order. It adds up the hashes of their lines in COPY's text
// format, which exists for every type and does not depend on OIDs. Unlike XOR, a sum notices pairs
// of equal rows.
type checksum struct{ rows, sum int64 }

func (c *checksum) addRow(line []byte) { c.add(checksum{1, int64(xxhash.Sum64(line))}) }

func (c *checksum) add(other checksum) {
	c.rows += other.rows
	c.sum += other.sum
}

func (c *checksum) addQuery(ctx context.Context, from connection, query string) error {
	return from.eachRow(ctx, query, func(line []byte) error {
		c.addRow(line)
		return nil
	})
}

func (c *checksum) String() string {
	return fmt.Sprintf("%d rows, checksum %016x", c.rows, uint64(c.sum))
}

// eachRow calls visit with each line of a query's result. The line is valid only during the call.
func (c connection) eachRow(ctx context.Context, query string, visit func(line []byte) error) error {
	_, err := c.CopyTo(ctx, lineWriter(visit), "COPY ("+query+") TO STDOUT")
	return err
}

// lineWriter receives the messages of a COPY. A server never splits a row between them.
type lineWriter func(line []byte) error

func (w lineWriter) Write(message []byte) (int, error) {
	for line := range bytes.Lines(message) {
		if err := w(line); err != nil {
			return 0, err
		}
	}
	return len(message), nil
}
