package directory

import (
	"errors"
	"sync"

	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// AllTables makes a snapshot cover every table.
const AllTables schema.TableID = 0

// Pin is the directory's part of a snapshot.
type Pin struct {
	d        *Directory
	view     *view
	snapshot *store.Snapshot
	table    schema.TableID
	at       schema.Timestamp

	mu sync.Mutex
	// kept has the store as it was when each shard of the view left the directory.
	kept map[*Shard]*store.Snapshot
}

// unpinned is the Pin of a snapshot whose table has no shard in the directory.
var unpinned = &Pin{view: noShards}

// Pin calls take for a snapshot of the store, and returns what a reader needs beside it to find the versions
// of a table at a timestamp. The caller closes the Pin before the snapshot.
func (d *Directory) Pin(table schema.TableID, at schema.Timestamp, take func() *store.Snapshot) *Pin {
	if d == nil || table != AllTables && !d.view.Load().tables[table] {
		take() // a shard that enters from now on journals only commits that are newer than the read barriers
		return unpinned
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	p := &Pin{d: d, view: d.view.Load(), snapshot: take(), table: table, at: at}
	d.pins[p] = struct{}{}
	return p
}

// keep is called just before a shard leaves the directory.
func (p *Pin) keep(s *Shard) {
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
func (p *Pin) newIter(s *Shard, o *store.IterOptions) (*store.Iterator, error) {
	if !s.removed {
		return p.snapshot.NewLiveIter(o)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.kept[s] == nil {
		return nil, errors.New("directory: the snapshot was taken for another table")
	}
	return p.kept[s].NewIter(o)
}

// Close releases the Pin.
func (p *Pin) Close() (err error) {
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
