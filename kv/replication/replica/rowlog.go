package replica

import (
	"sort"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// loggedRowBytes is about the memory of a loggedRow without its key.
const loggedRowBytes = 56

// TrackRows makes the groups remember the keys of recently written rows, in the tables for which
// tracked is true. The applier calls that function, so it must return at once.
func (h *Host) TrackRows(tracked func(schema.TableID) bool) { h.rowsTracked.Store(&tracked) }

func (h *Host) tracksRows(storage schema.TableID) bool {
	tracked := h.rowsTracked.Load()
	return tracked != nil && (*tracked)(storage)
}

// WrittenRows lists the rows of a shard that commits have written after some timestamp.
type WrittenRows struct {
	Shard schema.ShardID
	// Keys are row keys in any order, and may repeat. They are missing unless IsKnown is set.
	Keys    []string
	IsKnown bool
}

// WrittenSince returns an element for each shard of a table that has a commit above since. The caller
// passes a read barrier first.
func (g *Group) WrittenSince(table schema.TableID, since schema.Timestamp) (written []WrittenRows) {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	positions := map[*shard]int{}
	g.m.shards.eachAfter(table, since, func(s *shardState, used *shard) {
		isKnown := used != nil && used.logsRows && used.unloggedTS <= since
		if isKnown {
			optimization.WrittenRows.Count()
			positions[used] = len(written)
		}
		written = append(written, WrittenRows{Shard: s.id, IsKnown: isKnown})
	})
	rows := g.m.rowLog.rows
	for _, row := range rows[sort.Search(len(rows), func(i int) bool { return rows[i].newest > since }):] {
		if i, ok := positions[row.shard]; ok && row.ts > since {
			written[i].Keys = append(written[i].Keys, row.key)
		}
	}
	return written
}

// rowLog has the keys of the last rows that were written to a group's tracked tables. It exists only in
// memory. It saves a scan of the versions in the search for changed rows.
type rowLog struct {
	tracked func(schema.TableID) bool // nil tracks no table
	share   *store.Share

	// rows are in the order in which they were applied. The machine's mu guards these fields.
	rows   []loggedRow
	bytes  int
	newest schema.Timestamp

	// pending has the rows of the entry that is being applied. These fields are the applier's.
	pending      []loggedRow
	pendingBytes int
}

type loggedRow struct {
	shard *shard
	key   string
	// newest is the greatest ts of this row and all before it, since commits are applied in any order.
	ts, newest schema.Timestamp
}

// note adds a write to a shard whose addLogged is set. It clears that flag if the write does not fit.
func (l *rowLog) note(s *shard, w *mvcc.Write, ts schema.Timestamp) {
	switch size := loggedRowBytes + len(w.Key); {
	case w.Index:
	case w.Kind == mvcc.Pack || int64(l.pendingBytes+size) > l.share.Limit():
		s.addLogged = false
	default:
		l.pending, l.pendingBytes = append(l.pending, loggedRow{shard: s, key: string(w.Key), ts: ts}), l.pendingBytes+size
	}
}

// publish moves the pending rows into the log. The lastTS of the shards must not include the entry yet.
func (l *rowLog) publish(touched []*shard) {
	for _, s := range touched {
		if !s.logsRows {
			s.unloggedTS = s.lastTS
		}
		s.logsRows = s.addLogged
	}
	for _, row := range l.pending {
		if row.shard.logsRows {
			l.newest = max(l.newest, row.ts)
			row.newest = l.newest
			l.rows, l.bytes = append(l.rows, row), l.bytes+loggedRowBytes+len(row.key)
		}
	}
	if l.pending, l.pendingBytes = nil, 0; l.bytes > 0 {
		l.trim()
	}
}

// trim drops the oldest rows until the log is within its limit.
func (l *rowLog) trim() {
	for limit := l.share.Limit(); int64(l.bytes) > limit; {
		oldest := l.rows[0]
		oldest.shard.unloggedTS = max(oldest.shard.unloggedTS, oldest.ts)
		l.rows[0] = loggedRow{}
		l.rows, l.bytes = l.rows[1:], l.bytes-loggedRowBytes-len(oldest.key)
	}
	l.share.Hold(int64(l.bytes))
}
