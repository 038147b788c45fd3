package replica

import (
	"encoding/binary"
	"math/bits"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/storage/rowstore"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// This file folds the pages of idle shards. A folded shard forgets exactly what a restart forgets, so
// each replica folds by itself.

const (
	// usedShardBytes and pageBytes are about the memory of a shard in use and of an empty page.
	usedShardBytes, pageBytes = 512, 112
	// outsideBytes is about what the cluster's view, etcd and the sealer keep for each shard. The cache makes
	// way for that too, or else the node would outgrow its memory limit as slices accumulate.
	outsideBytes = 8
	// foldIdle is how long a page must be unused to be folded. At twice the budget, two ticks are enough.
	foldIdle = time.Minute
	// loadedInUse is how many shards of a group are loaded without being folded.
	loadedInUse = 2048
	// foldStep is how many pages are folded between two log entries. That takes a few milliseconds.
	foldStep = 512
)

// foldedFields has the fields of a state as numbers. The first is the distance from the previous start.
type foldedFields [8]int64

// foldStates encodes each state as a byte with a bit for each field that differs from the previous
// state's, followed by those differences as varints. The result is never stored.
func foldStates(r pageReader) string {
	var last foldedFields
	b, start := make([]byte, 0, 16*pageShards), r.id(0).Start
	for n := range r.len() {
		s, _ := r.at(n)
		name := int64(s.id.Sequence)<<17 | int64(s.id.PackedPartition())<<1
		if s.full {
			name |= 1
		}
		fields := foldedFields{s.id.Start - start, name, s.maxRows, s.rows, s.bytes, int64(s.lastTS), int64(s.supersededTS), s.openRev}
		mask := len(b)
		b = append(b, 0)
		for i := range fields {
			if fields[i] != last[i] {
				b[mask] |= 1 << i
				b = binary.AppendVarint(b, fields[i]-last[i])
			}
		}
		last, start = fields, s.id.Start
	}
	return string(b)
}

// unfoldStates appends the states that foldStates has encoded. first is the ID of the first.
func unfoldStates(dst []shardState, first schema.ShardID, folded string) []shardState {
	var f foldedFields
	for b, start := []byte(folded), first.Start; len(b) > 0; {
		mask := b[0]
		for b = b[1:]; mask != 0; mask &= mask - 1 {
			difference, n := binary.Varint(b)
			f[bits.TrailingZeros8(mask)] += difference
			b = b[n:]
		}
		start += f[0]
		dst = append(dst, shardState{})
		s := &dst[len(dst)-1]
		s.id.Table, s.id.Start, s.id.Sequence = first.Table, start, uint16(f[1]>>17)
		s.id.Partition, s.id.Tier = schema.UnpackPartition(uint16(f[1] >> 1))
		s.full, s.maxRows, s.rows, s.bytes = f[1]&1 != 0, f[2], f[3], f[4]
		s.lastTS, s.supersededTS, s.openRev = schema.Timestamp(f[5]), schema.Timestamp(f[6]), f[7]
	}
	return dst
}

// fold folds a page, unless a transaction has reserved rows or unpublished versions in it.
// It runs between two log entries.
func (set *shardSet) fold(p *shardPage) bool {
	if slices.ContainsFunc(p.shards, func(s *shard) bool { return s.reserved != 0 || s.isWrittenAhead() }) {
		return false
	}
	for _, s := range p.shards {
		set.release(s)
	}
	p.folded, p.shards = foldStates(set.read(p)), nil
	set.foldedBytes += pageBytes + int64(len(p.folded))
	delete(set.unfolded, p)
	return true
}

func (set *shardSet) unfold(p *shardPage) {
	if p.folded == "" {
		return
	}
	for _, state := range set.read(p).states {
		s := &shard{shardState: state, page: p, stored: rowstore.NewShard(state.lastTS)}
		p.shards, set.inUse[s.id] = append(p.shards, s), s
	}
	set.foldedBytes -= pageBytes + int64(len(p.folded))
	p.folded, p.usedAt, set.unfolded[p], set.decodedPage = "", set.now, struct{}{}, nil
}

// foldUnused folds up to foldStep pages that have not been used for some ticks. With 0, it
// folds those of regular tables too.
func (set *shardSet) foldUnused(ticks int64) {
	folded := 0
	for p := range set.unfolded {
		if set.now-p.usedAt >= ticks && (ticks == 0 || !isRegular(set.read(p))) && set.fold(p) {
			if folded++; folded == foldStep {
				return
			}
		}
	}
}

// load takes a stored shard that sorts after all others. The set has it after the next endPage.
func (set *shardSet) load(state shardState) {
	// A page has the shards of only one table.
	if n := len(set.loading); n == pageShards || n > 0 && set.loading[0].id.Table != state.id.Table {
		set.endPage()
	}
	set.loading = append(set.loading, state)
}

// endPage adds the loaded shards. Beyond loadedInUse they go straight into a folded page, because a
// start would otherwise allocate and discard a shard for each.
func (set *shardSet) endPage() {
	r := pageReader{states: set.loading}
	isWrittenAhead := slices.ContainsFunc(r.states, func(s shardState) bool { return s.isWrittenAhead() })
	if set.loading = set.loading[:0]; r.len() == 0 || len(set.inUse) < loadedInUse || isRegular(r) || isWrittenAhead {
		set.add(r.states...)
		return
	}
	t := set.ensureTable(r.id(0).Table)
	p := &shardPage{table: t, first: r.id(0), folded: foldStates(r)}
	t.pages = append(t.pages, p)
	set.foldedBytes += pageBytes + int64(len(p.folded))
	for i := range r.states {
		set.account(p, &r.states[i], 1)
	}
}

// isRegular reports whether a page seems to be of a regular table. Those are not folded, because they do
// not gain shards over time, and their lookups need the row cache.
func isRegular(r pageReader) bool { return r.id(0).Start == 0 && r.id(r.len()-1).Start == 0 }

// folder keeps the shards that a host has in use within their budget, and takes the memory of all
// shards out of the cache. The host's clock runs it.
type folder struct {
	h     *Host
	share *store.Share
	// used is the memory of the shards in use at the last tick, and skipped the time since the last folding.
	used    int64
	skipped time.Duration
}

func newFolder(h *Host) *folder {
	return &folder{h: h, share: h.opts.Data.Cache().Share(store.ShardStates, nil, nil)}
}

func (f *folder) close() { f.share.Hold(0) }

func (f *folder) tick() {
	var used, folded int64
	groups, cache := f.h.list(), f.h.opts.Data.CacheBytes()
	for _, g := range groups {
		g.m.mu.Lock()
		set := g.m.shards
		set.now++
		used, folded = used+int64(len(set.inUse))*usedShardBytes, folded+set.foldedBytes+int64(set.count)*outsideBytes
		g.m.mu.Unlock()
		if f.h.opts.FoldAlways {
			g.foldSoon(0)
		}
	}
	f.share.Hold(min(used+folded, cache/2))

	// Regular tables alone may exceed the budget, so an unchanged node looks only now and then.
	isUnchanged := used == f.used && f.skipped < foldIdle/10
	if f.used, f.skipped = used, f.skipped+f.h.opts.Tick; used <= f.share.Limit() || isUnchanged {
		return
	}
	idle := int64(foldIdle / f.h.opts.Tick)
	if f.skipped = 0; used > 2*f.share.Limit() {
		idle = 2
	}
	for _, g := range groups {
		g.foldSoon(idle)
	}
}

// foldSoon asks the applier to fold the pages that have not been used for some ticks.
func (g *Group) foldSoon(ticks int64) {
	if !g.folding.CompareAndSwap(false, true) {
		return
	}
	g.applyq.ask(func() {
		defer g.folding.Store(false)
		g.m.mu.Lock()
		defer g.m.mu.Unlock()
		g.m.shards.foldUnused(ticks)
	})
}
