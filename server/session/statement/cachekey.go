package statement

import (
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/protocol/settings"
	"github.com/dejaq/fasti/server/service/statistics"
)

// A session caches its roles, its search path and its plans. Each cached value is stored with a key
// that is read from the state on which the value depends, and is used only while the key is equal.
// Code that changes the state therefore has nothing to invalidate. When the state returns to an
// earlier one, as it does after a SECURITY DEFINER function, the earlier values are valid again.

// lookupKey is everything that decides what a name means, and with whose privileges it is used.
// The zero value matches no session.
type lookupKey struct {
	// catalog includes the uncommitted changes of the transaction.
	catalog  catalog.Stamp
	database schema.ObjectID
	// settings include the roles and search_path. Any change of a parameter replaces the pointer.
	settings *settings.Values
	// hasTemporary says that the temporary namespace exists, which puts it on the search path.
	hasTemporary bool
}

// lookupKeyOf returns the key of the session's name lookups in view, which must be its current view.
func (r *Runner) lookupKeyOf(view *catalog.View) lookupKey {
	return lookupKey{catalog: view.Stamp(), database: r.databaseID, settings: r.Vars.Values(), hasTemporary: r.Temporary.made}
}

// planKey is everything that a plan depends on besides its statement. Row counts and the cluster's
// level are covered by the catalog's stamp, because they are in the same store. If only those
// or the statistics have changed, the plan's basis decides whether it still holds.
type planKey struct {
	lookupKey
	// statistics is the version of the samples of tables.
	statistics uint64
	// samples are those of the transaction itself.
	samples *statistics.Pending
	// indexesAt, unless it is 0, hides the indexes that are newer.
	indexesAt schema.Timestamp
}

// withoutData leaves out of a key what a plan's basis covers.
func (k planKey) withoutData() planKey {
	k.catalog, k.statistics = k.catalog.OfDescriptors(), 0
	return k
}

// planKeyOf returns the key of the session's plans over view, which must be its current view.
func (ps *Plans) planKeyOf(view *catalog.View) planKey {
	r := ps.runner
	return planKey{lookupKey: r.lookupKeyOf(view), statistics: r.Engine.Statistics.Version(), samples: r.Tx.samples, indexesAt: ps.indexesAt()}
}
