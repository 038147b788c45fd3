package node

import (
	"context"
	"log/slog"

	"github.com/dejaq/fasti/server/kept"
)

func (n *Node) newKeptService(c *coordinator) *kept.Service {
	return &kept.Service{
		Catalog: c.catalog, Cluster: n.cluster, DB: c.db, Monitor: c.engine.Monitor, Clock: n.clock.Now, ConfirmedClock: n.clock.Confirmed,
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
	var failure repeatedFailure
	c.onClose(every(kept.PurgeEvery, func(ctx context.Context) {
		if err := c.engine.Kept.Purge(ctx, n.managerTerm.Load() != 0); failure.isNew(ctx, err) {
			n.log.Warn("failed to drop kept tables; trying again", slog.Any("error", err))
		}
	}))
}
