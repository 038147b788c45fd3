package rowstore

import (
	"bytes"
	"log/slog"
	"slices"
	"sync"

	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// A lease from a large queue reads rows that are scattered over the whole table. One at a time, each read would
// wait for the disk, and open other files than the read before it. So they are sorted and read concurrently.

const (
	// A goroutine gets at least rowsPerReader, because its iterator costs about as much as one row.
	rowsPerReader, maxReaders = 16, 4
	// bytesPerReader bounds the values that one goroutine keeps.
	bytesPerReader = 256 << 10
)

// ReadAhead prepares the lookups of some rows at a timestamp, for which the caller has passed the barriers. It reads
// the rows that busy shards have only on disk, and returns their values at the positions of their locators. The caller
// looks up the rows with an empty value as usual, and so meets any error. The result is nil if no row was read.
func (s *Store) ReadAhead(locators [][]byte, at schema.Timestamp) (values [][]byte) {
	if s.dir.Prefetch(locators); len(locators) < rowsPerReader {
		return nil
	}
	var wanted []int
	for i, locator := range locators {
		if s.dir.IsEvicted(locator) {
			wanted = append(wanted, i)
		}
	}
	readers := min(len(wanted)/rowsPerReader, maxReaders)
	if readers == 0 {
		return nil
	}
	// The goroutines get a copy, so that the caller's slice can stay on its stack.
	return s.readConcurrently(slices.Clone(locators), wanted, readers, at)
}

// readConcurrently reads the rows whose locators are at the wanted positions.
func (s *Store) readConcurrently(locators [][]byte, wanted []int, readers int, at schema.Timestamp) [][]byte {
	slices.SortFunc(wanted, func(a, b int) int { return bytes.Compare(locators[a], locators[b]) })
	values := make([][]byte, len(locators))
	read := func(reader int) {
		// A bug must end only the statement and not the node. The caller's own lookup will meet it again.
		defer func() {
			if p := recover(); p != nil {
				s.logger.Error("failed to read rows ahead", slog.Any("panic", p))
			}
		}()
		seeker, size := mvcc.NewSeeker(s.Live()), 0
		defer func() { _ = seeker.Close() }() // it only repeats the error of a lookup
		for _, i := range wanted[len(wanted)*reader/readers : len(wanted)*(reader+1)/readers] {
			v, err := seeker.Get(locators[i], mvcc.Query{At: at, Since: at})
			// If the shard has left the directory meanwhile, the value may only stand for a packed row.
			if size += len(v.Value); err != nil || !seeker.InDirectory() || size > bytesPerReader {
				return
			}
			values[i] = bytes.Clone(v.Value)
		}
	}
	var others sync.WaitGroup
	for reader := 1; reader < readers; reader++ {
		others.Go(func() { read(reader) })
	}
	read(0)
	others.Wait()
	return values
}
