package metrics

import (
	"context"
	"iter"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/dejaq/fasti/kv/cluster/feed"
	"github.com/dejaq/fasti/kv/cluster/move"
	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/server/service/backup/schedule"
	"github.com/dejaq/fasti/server/service/disk"
	"github.com/dejaq/fasti/server/service/due"
	"github.com/dejaq/fasti/server/service/jobs"
	"github.com/dejaq/fasti/server/service/stats"
)

// Counters are what the parts of a node count for this package. They outlive a coordinator, so that
// its replacement does not reset them.
type Counters struct {
	TableWaits replica.WaitCounter
	Jobs       jobs.Counters
	Moves      move.Counters
	dueDelay   prometheus.Histogram
}

// NewCounters returns counters at zero.
func NewCounters() *Counters {
	return &Counters{dueDelay: prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "fasti_queue_notify_delay_seconds",
		Help:    "Time from a row's due time until its notification was published.",
		Buckets: []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10},
	})}
}

// ObserveDueDelay implements due.Options.OnAnnounced.
func (c *Counters) ObserveDueDelay(delay time.Duration) { c.dueDelay.Observe(delay.Seconds()) }

// Options are the parts of a node that a Collector reads. All but Disk are required.
type Options struct {
	Counters *Counters
	Host     *replica.Host
	Raft     *raftlog.Store
	Data     *store.Store
	Metadata *etcd.Store
	// Disk is nil for a node in memory.
	Disk *disk.Watcher
	// Statements returns the counts of the node's statements.
	Statements func() stats.Totals
	// Cluster returns this node's picture of the cluster. It must not wait for other nodes.
	Cluster func() ClusterState
	// Queues measures the tables that have a due column.
	Queues func(context.Context) ([]due.Lateness, error)
	// Clients describes the present coordinator. It must not wait.
	Clients func() Clients
	// Backups describes the scheduled backups. It must not wait.
	Backups func() schedule.Health
	// Slots yields the replication slots with their usage of this node. It must not wait.
	Slots iter.Seq2[feed.Slot, feed.Usage]
}

// Clients says what the clients of a node use of its limits.
type Clients struct {
	Sessions, MaxSessions int
	// Memory is the memory of the running statements in bytes.
	Memory, MaxMemory int64
}

// New returns the Collector of a node. The caller closes it before anything in the options.
func New(o Options) *Collector {
	c := newCollector()
	c.addStatements(o.Statements)
	c.addClients(o.Clients)
	c.addBackgroundWork(o.Host.Background())
	c.addAdmission(o.Host.Admission())
	c.addLocks(o.Host, &o.Counters.TableWaits)
	c.addQueues(o.Queues, o.Counters.dueDelay)
	c.addJobs(&o.Counters.Jobs)
	c.addBackups(o.Backups)
	c.addSlots(o.Slots)
	c.addCluster(o.Cluster)
	c.addMoves(o.Cluster, &o.Counters.Moves)
	c.addMetadata(o.Metadata)
	c.addReplicas(o.Host)
	c.addDisk(o.Disk)
	c.addStores(o.Raft, o.Data)
	return c
}
