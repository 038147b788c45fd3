package syscat

import (
	"strconv"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/value"
)

// A chunk is no relation, but TimescaleDB's users keep it in variables of type regclass. So it has an
// OID that only the input and output of that type, and the functions for sizes, know.

// chunkOID numbers the slices of a table consecutively, from a start that its ID scatters over 28 bits.
func chunkOID(t *schema.Table, start int64) uint32 {
	const golden = 0x9e3779b1
	slice := (start - t.SliceStart(0)) / t.Width
	return derived(0, partChunk, 0) | (uint32(t.ID)*golden>>4+uint32(slice))&(1<<28-1)
}

// visibleChunks is chunks for any table and role.
func (r *Reader) visibleChunks(t *schema.Table) []int64 {
	if r.cluster == nil || !t.Sliced() || !r.maySeeShards(t) {
		return nil
	}
	return r.chunks(t)
}

// findChunk returns the table and the start of the chunk with the OID. ok is false unless there is exactly one.
func (r *Reader) findChunk(oid uint32) (table *schema.Table, first int64, ok bool) {
	if oid>>28 != derived(0, partChunk, 0)>>28 {
		return nil, 0, false
	}
	found := 0
	for _, t := range r.view.Tables() {
		for _, start := range r.visibleChunks(t) {
			if chunkOID(t, start) == oid {
				table, first, found = t, start, found+1
			}
		}
	}
	return table, first, found == 1
}

// chunkByOID returns the name of the chunk that findChunk finds.
func (r *Reader) chunkByOID(oid uint32) (name string, ok bool) {
	t, start, ok := r.findChunk(oid)
	if !ok {
		return "", false
	}
	return quote(t.Namespace) + "." + quote(ChunkName(t, start, value.Default())), true
}

// chunkByName returns the OID of a chunk that is named as by show_chunks, or with quotation marks.
func (r *Reader) chunkByName(name string) (oid uint32, ok bool) {
	if parts, err := SplitName(name); err == nil {
		name = strings.Join(parts, ".")
	}
	if !strings.Contains(name, " ") {
		return 0, false
	}
	for _, t := range r.view.Tables() {
		written, ok := strings.CutPrefix(name, t.Namespace+"."+t.Name+" ")
		if !ok {
			continue
		}
		// The name of a chunk depends on the session's time zone.
		instant, err := value.Parse(types.Of(types.Timestamptz), written, value.Default())
		for _, start := range r.visibleChunks(t) {
			if t.TimeUnit == 0 && err == nil && instant.I == start || t.TimeUnit != 0 && written == strconv.FormatInt(inUnits(t, start), 10) {
				return chunkOID(t, start), true
			}
		}
	}
	return 0, false
}
