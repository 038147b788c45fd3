package migrate

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
)

// This file follows hypertables. TimescaleDB compresses, drops, merges and splits chunks without a
// word in the stream, so each settle computes a signature for every range of time. It copies the
// ranges again whose signatures have changed.
//
// The stream has all changes of a published chunk as long as that chunk keeps its file and has no
// compressed rows. The signature of any other chunk also covers the versions of its rows.

// A chunk stores some rows of a hypertable on the source.
type chunk struct {
	oid uint32
	// heaps names the chunk, and then the table of its compressed batches if it has one.
	heaps []string
	// file changes when the chunk is truncated or rewritten, which compression, merges and splits do.
	file string
	// counts are queries whose results add up to the number of its rows.
	counts []string

	// Only a settle sets the remaining fields. span is the chunk's time.
	span
	isStreamed bool
	// versions changes with every write to a chunk that is not streamed.
	versions string
	// entry is what the journal must have for the chunk if its rows on the target are current.
	entry *followedTable
}

// A timeRange is a piece of a hypertable that has all rows of its chunks. Without chunks, it is a gap.
type timeRange struct {
	*piece
	chunks []*chunk
}

// chunkSpansQuery returns the time of each chunk in the unit of a timeColumn.
const chunkSpansQuery = `SELECT to_regclass(format('%I.%I', chunk_schema, chunk_name))::oid,
	coalesce(range_start_integer, greatest(extract(epoch FROM range_start)::numeric * 1000000, -9223372036854775808)::int8),
	coalesce(range_end_integer, least(extract(epoch FROM range_end)::numeric * 1000000, 9223372036854775807)::int8)
FROM timescaledb_information.chunks`

// versionsQuery summarizes the transactions that have written a table's rows. A committed
// transaction can lose rows but never gain any, so an equal result means equal rows.
const versionsQuery = "SELECT concat_ws(' ', count(*), sum(hashtextextended(xmin::text, 0))) FROM ONLY "

// readRanges divides the hypertables into ranges, and computes the journal's entry for each chunk.
func (r *round) readRanges(ctx context.Context, hypertables []*table, sourceTables map[uint32]sourceTable) error {
	if len(hypertables) == 0 {
		return nil
	}
	rows, err := r.workers[0].source.query(ctx, chunkSpansQuery)
	if err != nil {
		return fmt.Errorf("failed to list the source's chunks: %w", err)
	}
	bounds := map[string][]string{}
	for _, row := range rows {
		bounds[row[0]] = row[1:]
	}
	var unstreamed []*chunk
	for _, t := range hypertables {
		for _, c := range t.chunks {
			if c.span, err = parseSpan(bounds[fmt.Sprint(c.oid)]); err != nil && t.time != nil {
				return fmt.Errorf("failed to read the time range of the chunk %s: %w", c.heaps[0], err)
			}
			if c.isStreamed = sourceTables[c.oid].isPublished && len(c.heaps) == 1; !c.isStreamed {
				unstreamed = append(unstreamed, c)
			}
		}
	}
	err = inParallel(ctx, r.workers, unstreamed, func(ctx context.Context, w *worker, c *chunk) error {
		for _, heap := range c.heaps {
			versions, err := w.source.value(ctx, versionsQuery+heap)
			if err != nil {
				return fmt.Errorf("failed to look for changes in the chunk %s: %w", c.heaps[0], err)
			}
			c.versions += versions + ";"
		}
		return nil
	})
	for _, t := range hypertables {
		t.divideIntoRanges()
		for _, timeRange := range t.ranges {
			err = cmp.Or(err, timeRange.sign(sourceTables))
		}
	}
	return err
}

func parseSpan(bounds []string) (span, error) {
	if len(bounds) != 2 {
		return span{}, strconv.ErrSyntax
	}
	from, fromErr := strconv.ParseInt(bounds[0], 10, 64)
	to, toErr := strconv.ParseInt(bounds[1], 10, 64)
	return span{from, to}, cmp.Or(fromErr, toErr)
}

// divideIntoRanges joins the pieces that share a chunk. The stream names only the chunk of a change,
// so all rows of a chunk must be either stale or followed.
func (t *table) divideIntoRanges() {
	chunks := slices.SortedFunc(slices.Values(t.chunks), func(a, b *chunk) int {
		return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(a.oid, b.oid))
	})
	// reach is the latest end of the chunks that have begun.
	reach := int64(noStart)
	for _, p := range t.pieces {
		if reach <= p.from {
			t.ranges = append(t.ranges, &timeRange{piece: p})
		}
		last := t.ranges[len(t.ranges)-1]
		last.to = p.to
		for ; len(chunks) > 0 && (chunks[0].from < p.to || p.to == noEnd); chunks = chunks[1:] {
			last.chunks, reach = append(last.chunks, chunks[0]), max(reach, chunks[0].to)
		}
	}
	t.pieces = nil
	for _, timeRange := range t.ranges {
		t.pieces = append(t.pieces, timeRange.piece)
	}
}

// sign builds the entries of the range's chunks. All of them get the signature of the whole range,
// because the target cannot tell the rows of one chunk from those of another.
func (tr *timeRange) sign(sourceTables map[uint32]sourceTable) error {
	signature := fmt.Append(nil, tr.span)
	for _, c := range tr.chunks {
		signature = fmt.Appendln(signature, c.oid, c.file, c.versions, sourceTables[c.oid].definition)
	}
	digest := fmt.Sprintf("%x", sha256.Sum256(signature))
	for _, c := range tr.chunks {
		entry, err := newFollowedTable(c.oid, sourceTables[c.oid].definition)
		if err != nil {
			return err
		}
		entry.Name, entry.Signature, entry.IgnoresStream = tr.table.name, digest, !c.isStreamed
		definition, err := json.Marshal(entry)
		if err != nil {
			return err
		}
		entry.definition, c.entry = string(definition), entry
	}
	return nil
}

// unfollowChangedRanges leaves only the chunks of unchanged ranges in the journal.
func (r *round) unfollowChangedRanges(ctx context.Context, hypertables []*table, sourceTables map[uint32]sourceTable) error {
	// A chunk that has become a plain table may have sent rows of any time into its hypertable.
	hasDetached := map[string]bool{}
	for oid, entry := range r.state.tables {
		if t, exists := sourceTables[oid]; entry.isChunk() && exists && !t.isChunk {
			hasDetached[entry.Name] = true
		}
	}
	isKept := map[uint32]bool{}
	for _, t := range hypertables {
		for _, timeRange := range t.ranges {
			hasChanged := hasDetached[t.name] || slices.ContainsFunc(timeRange.chunks, func(c *chunk) bool {
				entry := r.state.tables[c.oid]
				return entry == nil || entry.definition != c.entry.definition
			})
			for _, c := range timeRange.chunks {
				isKept[c.oid] = !hasChanged
			}
			// A gap is always emptied, because a dropped chunk leaves no trace in it.
			timeRange.isStale = hasChanged || len(timeRange.chunks) == 0
		}
	}
	var changed []uint32
	for oid, entry := range r.state.tables {
		if entry.isChunk() && !isKept[oid] {
			changed, r.hasFoundChanges = append(changed, oid), true
		}
	}
	return r.state.unfollow(ctx, changed...)
}

// emptyStaleRanges removes the rows of the stale ranges from the hypertables that the target has.
func (r *round) emptyStaleRanges(ctx context.Context, hypertables []*table) error {
	for _, t := range hypertables {
		stale := slices.DeleteFunc(slices.Clone(t.pieces), func(p *piece) bool { return !p.isStale })
		if len(stale) == 0 || !r.journal.has(t.step) {
			continue
		}
		if err := r.discard(ctx, t, stale); err != nil {
			return fmt.Errorf("failed to remove the outdated rows of %s: %w", t.name, err)
		}
		for _, p := range stale {
			p.isStale = true // discard has reset the piece, which must still be copied
		}
	}
	return nil
}

// copyStaleRanges copies the stale ranges at the snapshot, and follows each as soon as it is complete.
//
// It narrows the hypertables to the ranges that must be compared, and returns those that have any.
// unread lists the pieces among them that have not been read from the source yet.
func (r *round) copyStaleRanges(ctx context.Context, hypertables []*table, comparesAll bool) (compared []*table, unread []*piece, err error) {
	var pieces []*piece
	chunksOf := map[*piece][]*chunk{}
	for _, t := range hypertables {
		var selected []*timeRange
		for _, timeRange := range t.ranges {
			switch {
			case timeRange.isStale:
				if len(timeRange.chunks) > 0 {
					pieces, chunksOf[timeRange.piece] = append(pieces, timeRange.piece), timeRange.chunks
				}
			case comparesAll || r.state.tables[timeRange.chunks[0].oid].compared == 0:
				unread = append(unread, timeRange.piece)
			default:
				continue
			}
			selected = append(selected, timeRange)
		}
		if t.narrowTo(selected); comparesAll || len(t.chunks) > 0 {
			compared = append(compared, t)
		}
	}
	r.hasFoundChanges = r.hasFoundChanges || len(pieces) > 0
	return compared, unread, r.eachPiece(ctx, "copying", pieces, func(ctx context.Context, w *worker, p *piece) error {
		if err := r.copyPiece(ctx, w, p); err != nil {
			return err
		}
		var entries []*followedTable
		for _, c := range chunksOf[p] {
			entries = append(entries, c.entry)
		}
		return r.state.follow(ctx, w.target, entries...)
	})
}

// narrowTo makes the verification of a hypertable read only some ranges, and say so.
func (t *table) narrowTo(ranges []*timeRange) {
	all := len(t.chunks)
	t.pieces, t.chunks, t.counts = nil, nil, []string{"SELECT count(*) FROM ONLY " + t.name}
	for _, timeRange := range ranges {
		t.pieces, t.chunks = append(t.pieces, timeRange.piece), append(t.chunks, timeRange.chunks...)
	}
	for _, c := range t.chunks {
		t.counts = append(t.counts, c.counts...)
	}
	if len(t.chunks) < all {
		t.extent = fmt.Sprintf(" (%d of %d chunks)", len(t.chunks), all)
	}
}
