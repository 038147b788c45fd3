package replica

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"github.com/dejaq/fasti/kv/storage/rowstore"
	"github.com/dejaq/fasti/meta/schema"
)

// pageShards is the most shards in a page.
const pageShards = 96

// shardSet holds the shards of a group in the order of their IDs. The machine's mu guards it, also
// for reading. Any goroutine may unfold a page, but only the applier adds, updates, removes and folds.
type shardSet struct {
	tables []*tableShards // sorted; none is empty
	count  int
	// inUse has the shards of the unfolded pages.
	inUse    map[schema.ShardID]*shard
	unfolded map[*shardPage]struct{}
	// written is a part of inUse that only the applier touches, so that it can read it without mu.
	written map[schema.ShardID]*shard
	// changes counts the changes of all tables, and now the ticks of the host's clock.
	changes uint64
	now     int64
	// foldedBytes is the memory of the folded pages.
	foldedBytes int64
	// decoded has the states of decodedPage, the folded page that was read last.
	decoded     []shardState
	decodedPage *shardPage
	// loading has the states of the page that is being read from the store.
	loading []shardState
}

// tableShards is the shards of one table, with their sums.
type tableShards struct {
	id                  schema.TableID
	pages               []*shardPage // sorted; none is empty
	count               int
	rows, bytes, writes int64
	clients             clientVote
	// lastTS is at or above that of every shard.
	lastTS  schema.Timestamp
	version uint64
	growth  growth
}

// growth has the bytes that a table has gained around the beginning of one flush of the store. after
// counts those since that beginning, and before those between it and the previous flush.
type growth struct {
	flush         uint64
	after, before int64
}

// add notes bytes that were written when the number of begun flushes was begun.
func (g *growth) add(begun uint64, bytes int64) {
	switch begun {
	case g.flush:
	case g.flush + 1:
		*g = growth{flush: begun, before: g.after}
	default:
		*g = growth{flush: begun}
	}
	g.after += bytes
}

// unflushed returns the bytes that are not in a file yet, given the number of flushes that have ended.
func (g *growth) unflushed(ended uint64) int64 {
	switch {
	case ended > g.flush:
		return 0
	case ended == g.flush:
		return max(g.after, 0)
	}
	return max(g.after+g.before, 0)
}

// shardPage is some neighbouring shards of a table. It has either shards or folded.
type shardPage struct {
	table  *tableShards
	first  schema.ShardID
	lastTS schema.Timestamp // as in tableShards
	usedAt int64            // shardSet.now
	shards []*shard
	folded string
}

func newShardSet() *shardSet {
	return &shardSet{inUse: map[schema.ShardID]*shard{}, written: map[schema.ShardID]*shard{}, unfolded: map[*shardPage]struct{}{}}
}

func findTable(tables []*tableShards, id schema.TableID) (int, bool) {
	return slices.BinarySearchFunc(tables, id, func(t *tableShards, id schema.TableID) int { return cmp.Compare(t.id, id) })
}

// table returns nil if the table has no shards.
func (set *shardSet) table(id schema.TableID) *tableShards {
	if i, ok := findTable(set.tables, id); ok {
		return set.tables[i]
	}
	return nil
}

// selected returns one table, or all for 0.
func (set *shardSet) selected(id schema.TableID) []*tableShards {
	if id == 0 {
		return set.tables
	}
	if i, ok := findTable(set.tables, id); ok {
		return set.tables[i : i+1]
	}
	return nil
}

// pageOf returns the position of the page in which a shard is or would be.
func (t *tableShards) pageOf(id schema.ShardID) int {
	return max(0, sort.Search(len(t.pages), func(i int) bool { return t.pages[i].first.Compare(id) > 0 })-1)
}

// pageReader reads a page of either form. It is valid until the set reads another page.
type pageReader struct {
	shards []*shard
	states []shardState
}

func (set *shardSet) read(p *shardPage) pageReader {
	if p.folded == "" {
		return pageReader{shards: p.shards}
	}
	if set.decodedPage != p {
		set.decoded, set.decodedPage = unfoldStates(set.decoded[:0], p.first, p.folded), p
	}
	return pageReader{states: set.decoded}
}

func (r *pageReader) len() int { return len(r.shards) + len(r.states) }

// at returns a state, with its shard unless the page is folded.
func (r *pageReader) at(i int) (*shardState, *shard) {
	if r.states != nil {
		return &r.states[i], nil
	}
	return &r.shards[i].shardState, r.shards[i]
}

func (r *pageReader) id(i int) schema.ShardID {
	s, _ := r.at(i)
	return s.id
}

// search returns the position at which a shard is or would be.
func (r *pageReader) search(id schema.ShardID) (int, bool) {
	i := sort.Search(r.len(), func(i int) bool { return r.id(i).Compare(id) >= 0 })
	return i, i < r.len() && r.id(i) == id
}

// find returns the state of a shard, or nil, and the shard itself if it is in use. The state is valid
// until the next call of the set.
func (set *shardSet) find(id schema.ShardID) (*shardState, *shard) {
	if s := set.inUse[id]; s != nil {
		return &s.shardState, s
	}
	if t := set.table(id.Table); t != nil {
		r := set.read(t.pages[t.pageOf(id)])
		if i, ok := r.search(id); ok {
			return r.at(i)
		}
	}
	return nil, nil
}

func (set *shardSet) state(id schema.ShardID) (shardState, bool) {
	if s, _ := set.find(id); s != nil {
		return *s, true
	}
	return shardState{}, false
}

func (set *shardSet) has(id schema.ShardID) bool {
	s, _ := set.find(id)
	return s != nil
}

// use returns a shard that is about to be written, or nil. It unfolds the shard's page.
func (set *shardSet) use(id schema.ShardID) *shard {
	state, s := set.find(id)
	if state != nil && s == nil {
		t := set.table(id.Table)
		set.unfold(t.pages[t.pageOf(id)])
		s = set.inUse[id]
	}
	return s
}

// each calls visit, as find returns them, with the shards of a table (0: all) whose lastTS is at least
// from. visit must not call the set.
func (set *shardSet) each(table schema.TableID, from schema.Timestamp, visit func(*shardState, *shard)) {
	for _, t := range set.selected(table) {
		if t.lastTS < from {
			continue
		}
		for _, p := range t.pages {
			if p.lastTS < from {
				continue
			}
			r := set.read(p)
			for i := range r.len() {
				if s, used := r.at(i); s.lastTS >= from {
					visit(s, used)
				}
			}
		}
	}
}

// eachAfter is each for the shards with a commit above since.
func (set *shardSet) eachAfter(table schema.TableID, since schema.Timestamp, visit func(*shardState, *shard)) {
	if since < math.MaxUint64 {
		set.each(table, since+1, visit)
	}
}

// lastCommits is Group.LastCommits. Scans ask about thousands of neighbours, so it tries the next shard first.
func (set *shardSet) lastCommits(ids []schema.ShardID, dst []schema.Timestamp, areEmpty []bool) {
	var r pageReader
	next := 0
	for i, id := range ids {
		found := next < r.len() && r.id(next) == id
		if !found {
			if t := set.table(id.Table); t != nil {
				r = set.read(t.pages[t.pageOf(id)])
				next, found = r.search(id)
			}
		}
		if dst[i] = 0; found {
			s, _ := r.at(next)
			if dst[i], next = s.lastTS, next+1; areEmpty != nil {
				areEmpty[i] = s.rows == 0
			}
		}
	}
}

// mayHaveBetween reports whether a shard lies strictly between a and b. It is true for different tables.
func (set *shardSet) mayHaveBetween(a, b schema.ShardID) bool {
	t := set.table(a.Table)
	if a.Table != b.Table || t == nil {
		return a.Table != b.Table
	}
	page := t.pageOf(a)
	r := set.read(t.pages[page])
	next, found := r.search(a)
	if found {
		next++
	}
	if next < r.len() {
		return r.id(next).Compare(b) < 0
	}
	return page+1 < len(t.pages) && t.pages[page+1].first.Compare(b) < 0
}

// account adds a state to the sums of its page's table (sign 1), or subtracts it (sign -1).
func (set *shardSet) account(p *shardPage, s *shardState, sign int) {
	t := p.table
	set.count, t.count = set.count+sign, t.count+sign
	t.rows, t.bytes = t.rows+int64(sign)*s.rows, t.bytes+int64(sign)*s.bytes
	t.lastTS, p.lastTS = max(t.lastTS, s.lastTS), max(p.lastTS, s.lastTS)
	set.changes++
	t.version, p.usedAt = set.changes, set.now
}

// update replaces the state of a shard that is in use.
func (set *shardSet) update(s *shard, state *shardState) {
	set.account(s.page, &s.shardState, -1)
	s.shardState = *state
	set.account(s.page, state, 1)
}

// add adds shards that the set does not have yet, and sorts its argument.
func (set *shardSet) add(states ...shardState) {
	slices.SortFunc(states, func(a, b shardState) int { return a.id.Compare(b.id) })
	for _, state := range states {
		p := set.pageWithRoom(state.id)
		r, s := set.read(p), &shard{shardState: state, page: p, stored: rowstore.NewShard(state.newestStored())}
		i, _ := r.search(s.id)
		p.shards, set.inUse[s.id] = slices.Insert(p.shards, i, s), s
		p.first = p.shards[0].id
		set.account(p, &s.shardState, 1)
	}
}

// ensureTable returns a table to which the caller is about to add a shard.
func (set *shardSet) ensureTable(id schema.TableID) *tableShards {
	i, ok := findTable(set.tables, id)
	if !ok {
		set.tables = slices.Insert(set.tables, i, &tableShards{id: id})
	}
	return set.tables[i]
}

// pageWithRoom returns an unfolded page for a new shard.
func (set *shardSet) pageWithRoom(id schema.ShardID) *shardPage {
	t := set.ensureTable(id.Table)
	if len(t.pages) == 0 {
		return set.newPage(t, 0)
	}
	i := t.pageOf(id)
	p := t.pages[i]
	r := set.read(p)
	if r.len() == pageShards && i == len(t.pages)-1 && r.id(pageShards-1).Compare(id) < 0 {
		return set.newPage(t, i+1) // slices usually arrive in order, which leaves full pages
	}
	if set.unfold(p); len(p.shards) < pageShards {
		return p
	}
	upper := set.newPage(t, i+1)
	p.shards, upper.shards = slices.Clone(p.shards[:pageShards/2]), slices.Clone(p.shards[pageShards/2:])
	upper.first, upper.lastTS = upper.shards[0].id, p.lastTS
	for _, s := range upper.shards {
		s.page = upper
	}
	return t.pages[t.pageOf(id)]
}

func (set *shardSet) newPage(t *tableShards, at int) *shardPage {
	p := &shardPage{table: t, usedAt: set.now}
	t.pages, set.unfolded[p] = slices.Insert(t.pages, at, p), struct{}{}
	return p
}

// remove removes those of the shards that the set has.
func (set *shardSet) remove(ids []schema.ShardID) {
	for _, id := range ids {
		s := set.use(id)
		if s == nil {
			continue
		}
		p, t := s.page, s.page.table
		set.account(p, &s.shardState, -1)
		set.release(s)
		i := slices.Index(p.shards, s)
		if p.shards = slices.Delete(p.shards, i, i+1); len(p.shards) > 0 {
			p.first = p.shards[0].id
			continue
		}
		delete(set.unfolded, p)
		i = t.pageOf(id)
		if t.pages = slices.Delete(t.pages, i, i+1); len(t.pages) == 0 {
			i, _ = findTable(set.tables, t.id)
			set.tables = slices.Delete(set.tables, i, i+1)
		}
	}
}

// release ends the use of a shard. Its cached rows become invalid, because they point to it.
func (set *shardSet) release(s *shard) {
	delete(set.inUse, s.id)
	delete(set.written, s.id)
	s.page = nil
}
