package store

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

const (
	// tablePrefixLen is the length of the group, the kind and the table with which a row's key begins.
	tablePrefixLen = 9
	// A store samples samplesPerMemTable keys while a memtable fills, and remembers two memtables' worth.
	samplesPerMemTable = 64
	// busySamples is how many samples make a table busy. So at most 16 tables are busy at a time.
	busySamples = 8
	// minSampleBytes keeps a store with small memtables from writing tiny files.
	minSampleBytes = 128 << 10
)

// busyTables finds the tables that take a large share of the recent writes, so that flushes can give
// them files of their own. When such a table is dropped, its files can be deleted. A shared file would
// have to be rewritten, which a full disk may have no room for.
type busyTables struct {
	written atomic.Uint64

	mu      sync.Mutex
	samples [2 * samplesPerMemTable][tablePrefixLen]byte
	isWide  [2 * samplesPerMemTable]bool // the sample is a wide row
	next    int
}

// sample records the table of every key that covers a multiple of interval in the stream of all
// written bytes. Most small batches contain no such byte and are not read. It calls onWide for a table
// that its wide rows alone make busy.
func (t *busyTables) sample(b *Batch, interval uint64, onWide func(tablePrefix)) {
	end := t.written.Add(uint64(b.Len()))
	wanted := ((end-uint64(b.Len()))/interval + 1) * interval
	if wanted > end {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for r := b.Reader(); wanted <= end; {
		_, key, value, ok, err := r.Next()
		if !ok || err != nil {
			return
		}
		for ; wanted <= end-uint64(len(r)); wanted += interval {
			t.samples[t.next] = [tablePrefixLen]byte{}
			copy(t.samples[t.next][:], key)
			isWide := isRowKey(key) && len(value) >= wideRow
			t.isWide[t.next], t.next = isWide, (t.next+1)%len(t.samples)
			if isWide && t.countWide(tablePrefix(key)) >= busySamples {
				onWide(tablePrefix(key))
			}
		}
	}
}

func (t *busyTables) countWide(table tablePrefix) (count int) {
	for i := range t.samples {
		if t.isWide[i] && t.samples[i] == table {
			count++
		}
	}
	return count
}

// fileEnd implements pebble.SpanPolicyFunc.
func (s *Store) fileEnd(start []byte) (pebble.SpanPolicy, []byte, error) {
	policy := pebble.SpanPolicy{ValueStoragePolicy: s.valueStorage(start)}
	return policy, earlier(s.busy.nextBound(start), s.long.nextBound(start)), nil
}

// nextBound returns the next bound of a busy table after a key, or nil.
func (t *busyTables) nextBound(start []byte) []byte {
	t.mu.Lock()
	samples := t.samples
	t.mu.Unlock()
	slices.SortFunc(samples[:], func(a, b [tablePrefixLen]byte) int { return bytes.Compare(a[:], b[:]) })
	for i := busySamples - 1; i < len(samples); i++ {
		if samples[i] != samples[i-busySamples+1] || samples[i] == [tablePrefixLen]byte{} {
			continue
		}
		if bytes.HasPrefix(start, samples[i][:]) && isJournalKey(start) && !isInShortSliceJournal(start) {
			return journalFileEnd(start)
		}
		if bound := tablePrefix(samples[i]).boundAfter(start); bound != nil {
			return bound
		}
	}
	return nil
}

// Rows, and a journal's pages and bodies, have these kinds (package keys). The latter have a position after the shard.
const kindRow, kindPage, kindBody, positionOffset = 0x10, 0x14, 0x15, 21

func isJournalKey(key []byte) bool {
	return len(key) > positionOffset+8 && (key[4] == kindPage || key[4] == kindBody)
}

// isInShortSliceJournal reports whether a key lies in the first megabyte of a slice's journal. A queue that is
// sliced by its due time may write and delete a hundred such journals a second, so a file that begins there
// may take the table's later journals too. Compactions then rewrite the pages of any long one among those.
func isInShortSliceJournal(key []byte) bool {
	const shortBytes, noSlice = 1 << 20, 1 << 63 // a regular table's shards have that in place of a slice's start
	return binary.BigEndian.Uint64(key[tablePrefixLen:]) != noSlice && binary.BigEndian.Uint64(key[positionOffset:]) < shortBytes
}

// journalFileEnd keeps a file to one stretch of one journal. Journals grow at one end and are deleted at
// the other. A file with two such ends would overlap all pages between them, and compactions would rewrite those.
func journalFileEnd(start []byte) []byte {
	const stretch = 16 << 20
	end := (binary.BigEndian.Uint64(start[positionOffset:])/stretch + 1) * stretch
	return append(binary.BigEndian.AppendUint64(slices.Clone(start[:positionOffset]), end), 0)
}
