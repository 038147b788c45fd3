package cleanup

import (
	"context"
	"errors"
	"maps"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/replication/manager"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/txn/internal/leadertask"
	"github.com/dejaq/fasti/kv/txn/internal/localscan"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/schema"
)

// CollectorOptions says what a Collector needs of its coordinator.
type CollectorOptions struct {
	Leaders *leadertask.Leaders
	// Horizon returns the timestamps below which no transaction of any node reads.
	Horizon func() manager.Horizon
	// LastRead returns the highest timestamp at which this node has read.
	LastRead func() schema.Timestamp
	// Tables returns at least the tables with a history, and Tracked the storages whose changes are tracked.
	Tables  func() []*schema.Table
	Tracked func() map[schema.TableID]bool
	// RemoveFormers removes the storages that rewrites have replaced, if no snapshot needs them.
	RemoveFormers func(context.Context) error
	// WithoutDDL calls f while no transaction is changing a table, and the catalog has all its changes.
	// It returns ErrBusy instead of waiting.
	WithoutDDL func(ctx context.Context, storage schema.TableID, f func()) error
}

// Collector removes garbage. It is safe for concurrent use.
type Collector struct {
	CollectorOptions
	local  *localscan.Env
	unused unused
	// done is the horizon of the last successful run in the background.
	done manager.Horizon
}

// NewCollector returns a Collector.
func NewCollector(o CollectorOptions) *Collector {
	return &Collector{CollectorOptions: o, local: o.Leaders.Sites.Local}
}

// Trim is a run of the background job. It leaves the garbage in the store to the job of the Host.
func (c *Collector) Trim(ctx context.Context) error {
	at := c.Horizon()
	if at.All == c.done.All && maps.Equal(at.Tables, c.done.Tables) && !background.IsRequested(ctx) {
		return nil // nobody has read anything since
	}
	_, err := c.collectHere(ctx, (*replica.Group).Trim)
	if err == nil {
		c.done = at
	} else if remotescan.Misrouted(err) {
		return nil // the new leader collects
	}
	return err
}

// Collect removes the versions of rows and index entries that no open or future
// transaction can read and no table's history has, and returns how many; and the entries of indexes
// that no table has any more.
func (c *Collector) Collect(ctx context.Context) (removed int, err error) {
	if !c.local.Shared() {
		return c.collectHere(ctx, (*replica.Group).Collect)
	}
	if err := c.Leaders.AdvanceSafepoint(ctx); err != nil {
		return 0, err
	}
	removed, err = c.Leaders.Collect(ctx)
	return removed, errors.Join(err, c.removeUnused(ctx), c.RemoveFormers(ctx))
}

// Horizons returns what may be collected now.
func (c *Collector) Horizons() replica.Horizons {
	held := c.Horizon()
	h := replica.Horizons{All: held.All, Kept: map[schema.TableID]schema.Timestamp{}}
	maps.Copy(h.Kept, held.Tables)
	for _, t := range c.Tables() {
		for s := t; s != nil && t.History > 0; s = s.Former {
			h.Kept[s.Storage()] = layout.HistoryStart(t, held.Of(s.Storage()))
		}
	}
	for id := range c.Tracked() {
		h.Kept[id] = min(h.Of(id), layout.TrackedStart(h.All))
	}
	return h
}

// collectHere is Collect for the groups that this node leads, and the indexes that it has dropped.
func (c *Collector) collectHere(ctx context.Context, collect func(*replica.Group, context.Context, replica.Horizons) (int, error)) (removed int, err error) {
	h := c.Horizons()
	if h.All == 0 {
		return 0, nil
	}
	for _, g := range c.Leaders.LedHere() {
		n, e := collect(g, ctx, h)
		removed, err = removed+n, errors.Join(err, txnerr.FromGroup(e))
	}
	return removed, errors.Join(err, c.removeUnused(ctx), c.RemoveFormers(ctx))
}
