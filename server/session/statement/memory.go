package statement

import (
	"sync"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/protocol/settings"
	"github.com/dejaq/fasti/server/session/quota"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// stateMemory bounds what a session keeps for its client and cannot compute again: settings,
// prepared statements, portals, savepoints and uncommitted definitions.
type stateMemory struct {
	mu    sync.Mutex // the workers of a statement may call set_config
	quota quota.Quota
	// These parts of the quota have no other owner to remember their size.
	settings, savepoints, definitions int64
}

// resize changes the bytes that are charged for one thing, which *charged remembers. It fails with
// 53200 (out_of_memory) and changes nothing if they do not fit. what names the thing in that error.
func (m *stateMemory) resize(charged *int64, bytes int64, what string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	more := bytes - *charged
	if more == 0 || m.quota.Grow(more) {
		*charged = bytes
		return nil
	}
	who, limit := "one session", m.quota.Limit()
	if m.quota.Used()+more <= limit {
		who, limit = "all sessions together", 2*limit
	}
	return sqlerr.New(sqlerr.OutOfMemory, "out of memory").
		WithDetail("The session needs %d kB more for %s, and %s may keep %d MB.", (more+1023)>>10, what, who, limit>>20).
		WithHint("Release prepared statements, cursors, savepoints or settings, commit sooner, or raise --cache.")
}

// revert is resize for a release or a rollback, which must not fail. If a rollback brings back more
// than fits, the old charge stays until the next resize.
func (m *stateMemory) revert(charged *int64, bytes int64) { _ = m.resize(charged, bytes, "") }

// ChargePortal charges a named portal, which keeps its statement and plan even after the statement
// has been closed. The unnamed portal is free, because the next one replaces it. *charged remembers
// the bytes. of may be nil.
func (r *Runner) ChargePortal(charged *int64, name string, st *Statement, of *Plan, params []vector.Datum) error {
	if name == "" {
		return nil
	}
	bytes := int64(len(name)+len(st.Text)) + st.TreeSize() + quota.SizeOf(params)
	if of != nil {
		bytes += of.size()
	}
	return r.memory.resize(charged, bytes, "cursors and portals")
}

// ReleasePortal undoes ChargePortal.
func (r *Runner) ReleasePortal(charged *int64) { r.memory.revert(charged, 0) }

// chargeSavepoint charges p, which is about to follow the savepoints of tx.
func (m *stateMemory) chargeSavepoint(tx *txState, p *savepoint, values *settings.Values) error {
	var previous quota.StateVersion
	if n := len(tx.points); n > 0 {
		previous = tx.points[n-1].version
	}
	p.version = versionOf(tx, values)
	p.charged = m.savepoints + p.version.BytesSince(previous)
	return m.resize(&m.savepoints, p.charged, "savepoints")
}

// keepSavepoints releases the savepoints that came after the given ones.
func (m *stateMemory) keepSavepoints(points []savepoint) {
	var bytes int64
	if n := len(points); n > 0 {
		bytes = points[n-1].charged
	}
	m.revert(&m.savepoints, bytes)
}

// chargeChange charges the change that has turned before into the view of tx. committed is the
// catalog without the transaction's changes.
func (m *stateMemory) chargeChange(tx *txState, c *schema.Change, before, committed *catalog.View) error {
	var added, removed int64
	count := func(id schema.ObjectID) {
		added += uncommittedSize(tx.catalog.View(), committed, id)
		removed += uncommittedSize(before, committed, id)
	}
	for _, t := range c.Tables {
		count(schema.ObjectID(t.ID))
	}
	for _, o := range c.Objects {
		count(o.ID)
	}
	for _, id := range c.Drop {
		count(id)
	}
	tx.definedBytes += added
	return m.resize(&m.definitions, max(0, m.definitions+added-removed), "uncommitted definitions")
}

// uncommittedSize returns the bytes of a descriptor in view, or 0 if it is the committed one.
func uncommittedSize(view, committed *catalog.View, id schema.ObjectID) int64 {
	const copies = 2 // one in the transaction's change, and one in its view
	if t := view.TableByID(schema.TableID(id)); t != nil {
		if old := committed.TableByID(t.ID); old == nil || old.Version != t.Version {
			return copies * quota.SizeOf(*t)
		}
	} else if o := view.ObjectByID(id); o != nil {
		if old := committed.ObjectByID(id); old == nil || old.Version != o.Version {
			return copies * quota.SizeOf(*o)
		}
	}
	return 0
}

func (m *stateMemory) endTransaction() {
	m.revert(&m.savepoints, 0)
	m.revert(&m.definitions, 0)
}

func versionOf(tx *txState, values *settings.Values) quota.StateVersion {
	v := quota.StateVersion{Settings: values, DefinedBytes: tx.definedBytes}
	if tx.catalog != nil {
		v.Tables = len(tx.catalog.View().All().Tables())
	}
	return v
}
