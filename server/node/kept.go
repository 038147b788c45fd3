package node

import (
	"context"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/server/service/kept"
)

func (n *Node) newKeptService(c *coordinator) *kept.Service {
	return &kept.Service{
		Catalog: c.catalog, Cluster: n.cluster, DB: c.db, Monitor: c.engine.Monitor, Clock: n.clock.Latest, ConfirmedClock: n.clock.Confirmed,
		Shortage: func() int64 {
			shortage := n.health.disk.Load().Shortage()
			if shortage > 0 && len(n.host.Groups()) == 0 {
				return 0 // dropping tables would free nothing on a gateway
			}
			return shortage
		},
	}
}

// startPurging drops the kept tables that have to go.
func (n *Node) startPurging(c *coordinator) {
	job := periodic("kept_tables", admission.Owed, kept.PurgeEvery, func(ctx context.Context) error {
		return c.engine.Kept.Purge(ctx, n.managerTerm.Load() != 0)
	})
	// Kept tables harm nobody until the disk needs their space.
	job.Debt = func() float64 { return float64(min(c.engine.Kept.Shortage(), 1)) }
	n.startJobs(&c.closers, job)
}
