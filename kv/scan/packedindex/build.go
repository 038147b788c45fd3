package packedindex

import (
	"bytes"
	"cmp"
	"context"
	"errors"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/copies"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// maxListedRows bounds a list to about 50 MiB, because it is stored in one batch.
	maxListedRows = 16 << 20
	// maxKeptBytes bounds the entries of changed and late rows that are written again with a list. A shard
	// with more is about to be packed again anyway.
	maxKeptBytes = 1 << 20
)

// ErrMismatch says that the stored entries of a shard are not those of its rows.
var ErrMismatch = errors.New("packedindex: the entries of an index do not match the rows; REINDEX repairs that")

// errUnfit ends the build of a list that a shard cannot have at present.
var errUnfit = errors.New("packedindex: the shard cannot have a list")

// Purpose says what a list is built for.
type Purpose uint8

const (
	// ReplaceEntries is for a shard that has all its entries.
	ReplaceEntries Purpose = iota
	// RenewAndReplace is for a marked shard. The list replaces the entries that it has, unless too many others would stay.
	RenewAndReplace
	// Renew is for a marked shard whose entries have to stay, because transactions may read their older versions.
	Renew
	// CreateIndex is for a new index, which has no entries. So no row may differ from the segment.
	CreateIndex
)

// Builder builds the lists of one index. It belongs to one goroutine.
type Builder struct {
	// SortBytes bounds the memory for sorting. A larger shard is read several times.
	SortBytes int
	// MaxKeyBytes, if not 0, rules out the shards in which the key of an entry would be longer.
	MaxKeyBytes int

	copy  *copyReader
	parts *mvcc.Parts
	read  batch
}

// NewBuilder returns a Builder, which the caller closes before the snapshot.
func NewBuilder(x Index) (*Builder, error) {
	c, err := newCopyReader(x)
	if err != nil {
		return nil, err
	}
	parts, err := mvcc.NewParts(x.View, x.At)
	if err != nil {
		return nil, errors.Join(err, c.close())
	}
	c.bypassesCache = true
	return &Builder{copy: c, parts: parts}, nil
}

// Close releases the Builder.
func (b *Builder) Close() error { return errors.Join(b.parts.Close(), b.copy.close()) }

// Build returns the list of a shard, whose newest commit in the snapshot is last. It returns nil if the
// shard cannot have one, above all if its rows have not been released to a segment.
func (b *Builder) Build(ctx context.Context, g schema.GroupID, shard schema.ShardID, last schema.Timestamp, purpose Purpose) (_ *copies.PackedIndex, err error) {
	at := place{g, shard}
	copied, err := b.copy.moveTo(at)
	if copied == nil || err != nil || copied.Rows > maxListedRows {
		return nil, err
	}
	sealedEnd, hasLateParts, err := b.parts.SealedEnd(b.copy.id, copied)
	if sealedEnd == nil || err != nil {
		return nil, err
	}
	hasNoVersions, err := b.parts.Alone(keys.ShardBounds(g, shard))
	isExact := hasNoVersions && !hasLateParts
	if err != nil || purpose == CreateIndex && !isExact {
		return nil, err
	}

	w := pageWriter{stamp: stamp{copied: copied.LastTS}}
	if isExact {
		w.exact = last
	}
	var proof *entryProof
	if purpose == ReplaceEntries || purpose == RenewAndReplace {
		if proof, err = newEntryProof(b.copy.fork(), at, purpose == ReplaceEntries); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, proof.close()) }()
	}
	err = b.eachSorted(ctx, copied.Rows, func(x sortedEntry) error {
		if b.MaxKeyBytes > 0 && keys.EntryOffset-keys.RowOffset+len(x.entry) > b.MaxKeyBytes {
			return errUnfit
		}
		if w.add(x); proof == nil {
			return nil
		}
		return proof.match(x)
	})
	if err == nil && proof != nil {
		err = proof.finish(isExact)
	}
	switch {
	case errors.Is(err, errUnfit) && purpose == RenewAndReplace:
		return b.Build(ctx, g, shard, last, Renew)
	case errors.Is(err, errUnfit):
		return nil, nil
	case err != nil:
		return nil, err
	case w.count != int(copied.Rows): // sorting drops equal entries
		return nil, corrupt("cannot be built, because two rows of a segment have the same key")
	}
	w.flush(afterEntries)
	list := &copies.PackedIndex{Shard: shard, Last: last, Index: b.copy.ID, Pages: w.pages, EntryBytes: w.entryBytes}
	if proof != nil {
		list.ReplacesEntries, list.Kept = true, proof.kept
	}
	return list, nil
}

// eachSorted visits the entries of the current shard's rows in the segment, in ascending order.
func (b *Builder) eachSorted(ctx context.Context, rows uint32, visit func(sortedEntry) error) error {
	positions := make([]uint32, 0, vector.MaxRows)
	for rest := (entryRange{high: afterEntries}); !rest.isEmpty(); {
		w := window{entryRange: rest, maxBytes: max(b.SortBytes/3, firstSortedBytes)}
		for first := uint32(0); first < rows; first += uint32(len(positions)) {
			positions = positions[:min(vector.MaxRows, rows-first)]
			for i := range positions {
				positions[i] = first + uint32(i)
			}
			if err := cmp.Or(context.Cause(ctx), admission.Pace(ctx), b.copy.read(&b.read, positions)); err != nil {
				return err
			}
			w.add(&b.read, first)
		}
		count := 0
		for x := range w.take() {
			err := visit(x)
			if count++; count%vector.MaxRows == 0 {
				err = cmp.Or(err, context.Cause(ctx), admission.Pace(ctx))
			}
			if err != nil {
				return err
			}
		}
		rest.low = w.high
	}
	return nil
}

// pageWriter cuts ascending entries into pages.
type pageWriter struct {
	stamp
	entries   batch
	positions []uint32
	pages     []copies.Pair
	// count and entryBytes are the number of all entries, and the size that they would have in the store.
	count      int
	entryBytes int64
}

func (w *pageWriter) add(x sortedEntry) {
	if len(w.positions) == pageEntries {
		w.flush(bytes.Clone(w.entries.entry(pageEntries - 1)))
	}
	w.entries.add(x.entry, x.rowKeyLen)
	w.positions = append(w.positions, x.position)
	const valueLen = 2
	w.count, w.entryBytes = w.count+1, w.entryBytes+int64(keys.EntryOffset+len(x.entry)+keys.VersionLen+valueLen)
}

func (w *pageWriter) flush(key []byte) {
	w.pages = append(w.pages, copies.Pair{Key: key, Value: appendPage(make([]byte, 0, 3*len(w.positions)), w.stamp, &w.entries, w.positions)})
	w.entries.reset()
	w.positions = w.positions[:0]
}

// entryProof compares the entries of a new list with the visible stored entries of its shard (L3).
type entryProof struct {
	at      place
	stored  *mvcc.Scanner
	changes *changeFilter
	// isComplete says that the shard should have the entries of all its rows.
	isComplete bool
	// next is the first stored entry that has not been compared, or nil at the end.
	next copies.Pair
	// kept has the stored entries that the list lacks.
	kept      []copies.Pair
	keptBytes int
}

func newEntryProof(e *encoder, at place, isComplete bool) (*entryProof, error) {
	changes, err := newChangeFilter(e)
	if err != nil {
		return nil, err
	}
	stored, err := mvcc.NewScanner(e.View, e.Codec, e.At, true)
	if err != nil {
		return nil, errors.Join(err, changes.close())
	}
	p := &entryProof{at: at, stored: stored, changes: changes, isComplete: isComplete}
	from, to := keys.Bounds(keys.AppendIndex(nil, at.group, keys.KindIndex, at.shard, e.ID))
	stored.Seek(from, to, nil)
	if err := p.advance(); err != nil {
		return nil, errors.Join(err, p.close())
	}
	return p, nil
}

func (p *entryProof) close() error { return errors.Join(p.stored.Close(), p.changes.close()) }

func (p *entryProof) advance() error {
	key, value, ok, err := p.stored.NextEntry()
	if p.next = (copies.Pair{}); ok {
		p.next = copies.Pair{Key: key[keys.EntryOffset:], Value: value}
	}
	return err
}

// keepBelow keeps the stored entries below a key.
func (p *entryProof) keepBelow(key []byte) error {
	for p.next.Key != nil && bytes.Compare(p.next.Key, key) < 0 {
		if p.keptBytes += len(p.next.Key) + len(p.next.Value); p.keptBytes > maxKeptBytes {
			return errUnfit
		}
		p.kept = append(p.kept, copies.Pair{Key: bytes.Clone(p.next.Key), Value: bytes.Clone(p.next.Value)})
		if err := p.advance(); err != nil {
			return err
		}
	}
	return nil
}

// match takes the next entry of the list.
func (p *entryProof) match(x sortedEntry) error {
	if !bytes.Equal(p.next.Key, x.entry) {
		if err := p.keepBelow(x.entry); err != nil {
			return err
		}
	}
	if bytes.Equal(p.next.Key, x.entry) {
		return p.advance()
	}
	if !p.isComplete {
		return nil
	}
	// The entry is not stored, so scans must not return it either.
	isCurrent, err := p.changes.isCurrent(p.at, x.entry, x.entry[len(x.entry)-x.rowKeyLen:])
	if isCurrent && err == nil {
		return ErrMismatch
	}
	return err
}

// finish follows the list's last entry. isExact says that the shard has no other rows than the listed ones.
func (p *entryProof) finish(isExact bool) error {
	if err := p.keepBelow(afterEntries); err != nil {
		return err
	}
	if isExact && len(p.kept) > 0 {
		return ErrMismatch
	}
	return nil
}
