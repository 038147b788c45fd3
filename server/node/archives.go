package node

import (
	"context"
	"log/slog"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/server/node/datadir"
	"github.com/dejaq/fasti/server/service/slicearchive"
)

// archiveHealthEvery is how often a node reads the states of the archives, if there are any.
const archiveHealthEvery = 2 * time.Second

// openArchives puts the archives in the way of every removal of slices. That must happen before the
// coordinator finishes the removals of a dead one.
func (n *Node) openArchives(c *coordinator) {
	c.archives = &slicearchive.Service{
		Store: n.meta, Alive: c.registration.Alive(), Catalog: c.catalog, Cluster: n.cluster, DB: c.db, Memory: c.engine.Memory, Clock: n.clock.Now,
		CheckPlace: backupWorker{n: n}.Check, WarnAboutPlace: datadir.WarnAboutBackups,
		DisownIfCopy: func(ctx context.Context) error { return n.disownPlaces(ctx, c) },
		Logger:       n.log.With(slog.String("component", "archive")),
	}
	c.engine.Archives, c.engine.System.Archives = c.archives, c.archives
	c.db.Shards.SetArchiver(c.archives)
}

func (n *Node) startArchiveJobs(c *coordinator) {
	archived := c.catalog.Select(func(t *schema.Table) bool { return t.Archive != "" })
	paused := c.catalog.Select(policy.RetentionPaused)
	n.startJobs(&c.closers,
		vital("retention_health", time.Second, func(context.Context) { n.pausedRetentions.Store(int64(len(paused()))) }),
		periodic("archive_cleanup", admission.Optional, time.Minute, n.asManager(c.archives.Sweep)),
		vital("archive_health", archiveHealthEvery, func(ctx context.Context) {
			ctx, cancel := context.WithTimeout(ctx, archiveHealthEvery)
			defer cancel()
			_, failures, err := c.archives.States(ctx, archived())
			if err != nil {
				return // a lost metadata store has a warning of its own
			}
			var waiting int64
			for _, failure := range failures {
				if failure != "" {
					waiting++
				}
			}
			n.waitingArchives.Store(waiting)
		}))
}
