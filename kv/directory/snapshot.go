package directory

import (
	"errors"
	"sync"

	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/meta/schema"
)

// AllTables makes a snapshot cover every table.
const AllTables schema.TableID = 0

// pin is what the directory attaches to a snapshot of the store.
type pin struct {
	d        *Directory
	view     *view
	snapshot *store.Snapshot
	table    schema.TableID
	at       schema.Timestamp

	mu sync.Mutex
	// kept has the store as it was when each shard of the view left the directory.
	kept map[*Shard]*store.Snapshot
}

// unpinned is attached to a snapshot whose table has no shard in the directory.
var unpinned = &pin{view: noShards}

// NewSnapshot is store.Mark.NewSnapshot for reading the versions of a table at a timestamp. The caller
// has passed the read barriers. Afterwards it checks that those versions have not been collected yet.
func (d *Directory) NewSnapshot(mark store.Mark, reads func(schema.GroupID) bool, table schema.TableID, at schema.Timestamp) *store.Snapshot {
	if table != AllTables && !d.view.Load().tables[table] {
		// A shard that enters from now on journals only commits that are newer than the barriers.
		snapshot := mark.NewSnapshot(reads)
		snapshot.Directory = unpinned
		return snapshot
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	p := &pin{d: d, view: d.view.Load(), snapshot: mark.NewSnapshot(reads), table: table, at: at}
	p.snapshot.Directory, d.pins[p] = p, struct{}{}
	return p.snapshot
}

// keep is called just before a shard leaves the directory.
func (p *pin) keep(s *Shard) {
	if p.table != AllTables && p.table != s.id.Shard.Table || p.view.shard(s.spans[0].from) != s {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.kept == nil {
		p.kept = map[*Shard]*store.Snapshot{}
	}
	p.kept[s] = p.snapshot.Renew()
}

// newIter returns an iterator for the stored versions and the bodies of a shard. The caller holds the shard's lock.
func (p *pin) newIter(s *Shard) (*store.Iterator, error) {
	if !s.removed {
		return p.snapshot.NewLiveIter(&filtered)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.kept[s] == nil {
		return nil, errors.New("directory: the snapshot was taken for another table")
	}
	return p.kept[s].NewIter(&filtered)
}

// Close is called when the snapshot is closed.
func (p *pin) Close() (err error) {
	if p == unpinned {
		return nil
	}
	p.d.mu.Lock()
	delete(p.d.pins, p)
	p.d.mu.Unlock()
	for _, snapshot := range p.kept {
		err = errors.Join(err, snapshot.Close())
	}
	return err
}

// Pinned returns, by table, the lowest timestamp of the open snapshots that read below a horizon.
// The versions that those snapshots see must not be collected, in memory or in the store (J5).
func (d *Directory) Pinned(horizon schema.Timestamp) (oldest map[schema.TableID]schema.Timestamp) {
	d.mu.Lock()
	defer d.mu.Unlock()
	hold := func(table schema.TableID, at schema.Timestamp) {
		if oldest == nil {
			oldest = map[schema.TableID]schema.Timestamp{}
		}
		if old, ok := oldest[table]; !ok || at < old {
			oldest[table] = at
		}
	}
	for p := range d.pins {
		switch {
		case p.at >= horizon:
		case p.table != AllTables:
			hold(p.table, p.at)
		default:
			for table := range p.view.tables {
				hold(table, p.at)
			}
		}
	}
	return oldest
}
