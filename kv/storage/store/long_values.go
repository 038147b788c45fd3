package store

import (
	"bytes"
	"io"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A long value makes a block of its own size, too large to stay in the cache. A search that ends just before
// it loads that block, and keeps it as long as its iterator lives. So a table with long values gets files of
// its own, which the searches in other tables leave out by their bounds. The same list has the tables whose
// rows are separated (separate.go), because Pebble decides that for whole files.

const (
	// longValue is the size from which a value counts as long.
	longValue = 2 << 20
	// maxLongTables bounds longTables, which forgets the one that it has known longest.
	maxLongTables = 1024
	// longTablesFile has the prefixes, one after the other. It is only a hint, so it has no checksum, is not
	// synced, and may be missing.
	longTablesFile = "LONG-VALUES"
	// The keys with a kind in this range continue with their table (package keys).
	firstTableKind, lastTableKind = 0x10, 0x3f
)

// tablePrefix is the group, the kind and the table with which a key begins.
type tablePrefix [tablePrefixLen]byte

// longTables has the tables that were written with a long value.
type longTables struct {
	fs   FS
	path string

	mu       sync.Mutex
	prefixes []tablePrefix // oldest first
}

// load reads the tables that earlier processes have noted. Their files would otherwise be mixed with
// others by the next compaction.
func (l *longTables) load(fs FS, dir string) {
	l.fs, l.path = fs, fs.PathJoin(dir, longTablesFile)
	f, err := fs.Open(l.path)
	if err != nil {
		return
	}
	defer f.Close()
	stored, _ := io.ReadAll(io.LimitReader(f, maxLongTables*tablePrefixLen))
	for ; len(stored) >= tablePrefixLen; stored = stored[tablePrefixLen:] {
		l.prefixes = append(l.prefixes, tablePrefix(stored))
	}
}

// noteBatch notes the long values of a batch.
func (l *longTables) noteBatch(b *Batch) {
	for r := b.Reader(); len(r) >= longValue; {
		_, key, value, ok, err := r.Next()
		if !ok || err != nil {
			return
		}
		l.note(key, value)
	}
}

// note reports whether a value is a long one of a table, and then remembers the table.
func (l *longTables) note(key, value []byte) bool {
	if len(value) < longValue || len(key) <= tablePrefixLen || key[4] < firstTableKind || key[4] > lastTableKind {
		return false
	}
	l.add(tablePrefix(key))
	return true
}

func (l *longTables) has(table tablePrefix) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Contains(l.prefixes, table)
}

func (l *longTables) add(table tablePrefix) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if slices.Contains(l.prefixes, table) {
		return
	}
	l.prefixes = append(l.prefixes[max(0, len(l.prefixes)+1-maxLongTables):], table)
	var stored []byte
	for _, p := range l.prefixes {
		stored = append(stored, p[:]...)
	}
	if f, err := l.fs.Create(l.path, vfs.WriteCategoryUnspecified); err == nil {
		_, _ = f.Write(stored) // a full disk only costs the hint
		_ = f.Close()
	}
}

// nextBound returns the first key after start at which a table with long values begins or ends, or nil.
func (l *longTables) nextBound(start []byte) (next []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range l.prefixes {
		if next == nil || bytes.Compare(p[:], next) < 0 {
			next = earlier(next, p.boundAfter(start))
		}
	}
	return next
}

// boundAfter returns the table's first bound after a key, or nil.
func (p tablePrefix) boundAfter(start []byte) []byte {
	// The zero byte ends a key without a version. The upper bound need not be exact, because
	// it only decides where files end.
	for _, bound := range [][]byte{slices.Concat(p[:], []byte{0}), slices.Concat(p[:], []byte{0xff, 0xff, 0xff, 0})} {
		if CompareKeys(bound, start) > 0 {
			return bound
		}
	}
	return nil
}

// earlier returns the lower of two bounds. nil is above all.
func earlier(a, b []byte) []byte {
	if a == nil || b != nil && CompareKeys(b, a) < 0 {
		return b
	}
	return a
}
