package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/tick"
	"github.com/dejaq/fasti/server/node/datadir"
	"github.com/dejaq/fasti/server/prom/store"
	"github.com/dejaq/fasti/server/protocol/pgoutput"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/protocol/settings"
	"github.com/dejaq/fasti/server/service/expiry"
	"github.com/dejaq/fasti/server/service/jobs"
	"github.com/dejaq/fasti/server/service/monitor"
	"github.com/dejaq/fasti/server/service/rollup"
	"github.com/dejaq/fasti/server/service/slicearchive"
	"github.com/dejaq/fasti/server/service/statistics"
	"github.com/dejaq/fasti/server/service/syscat"
	"github.com/dejaq/fasti/server/session"
	"github.com/dejaq/fasti/server/session/maintenance"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/syntax/skel"
	"github.com/dejaq/fasti/sql/value"
	"github.com/dejaq/fasti/sql/value/inverted"
)

// coordinator runs the sessions and transactions of this node's clients. When the cluster has
// declared it dead, the node ends it, with all its sessions, and starts a new one.
type coordinator struct {
	registration *live.Session
	catalog      *catalog.Catalog
	db           *txn.DB
	engine       *session.Engine
	wire         *pgwire.Server
	samples      *store.Store
	archives     *slicearchive.Service
	// statementMemory and otherMemory are the parents of all budgets for the work of clients.
	statementMemory, otherMemory *op.Account
	closers
	// alone is set while it is registered as the only coordinator.
	alone atomic.Bool
	// doubt is set when only another coordinator can learn what became of a commit.
	doubt atomic.Bool
}

// isAlone reports whether no other node has ever joined.
func (n *Node) isAlone() bool { return len(n.cluster.View().Nodes()) == 1 }

// keepCoordinator returns the job that replaces the coordinator whenever it has ended.
func (n *Node) keepCoordinator() func(context.Context) {
	var failure repeatedFailure
	return func(ctx context.Context) {
		if c := n.coordinator.Load(); c != nil && n.hasEnded(c) {
			n.log.Warn("this node lost contact with the cluster for too long; closing its sessions")
			if err := n.stopCoordinator(ctx); err != nil {
				n.log.Warn("failed to stop the coordinator", slog.Any("error", err))
			}
		}
		if n.coordinator.Load() != nil {
			return
		}
		attempt, cancel := context.WithTimeout(ctx, openTimeout)
		err := n.startCoordinator(attempt)
		cancel()
		if failure.isNew(ctx, err) {
			n.log.Warn("this node cannot take clients yet; trying again", slog.Any("error", err))
		}
		if err != nil {
			background.RunAgainIn(ctx, retryPause)
		} else if err := n.checkHeldWork(); err != nil {
			n.log.Warn("failed to hold a background job", slog.Any("error", err))
		}
	}
}

func (n *Node) hasEnded(c *coordinator) bool {
	return c.doubt.Load() || n.registry.View().Dead(c.registration.Coordinator)
}

// startCoordinator starts a coordinator. After an error nothing of it is left.
func (n *Node) startCoordinator(ctx context.Context) error {
	c := &coordinator{}
	if err := n.openCoordinator(ctx, c); err != nil {
		if c.db != nil {
			c.db.Halt()
		}
		return errors.Join(err, c.end(context.WithoutCancel(ctx)))
	}
	n.coordinator.Store(c)
	return nil
}

func (n *Node) openCoordinator(ctx context.Context, c *coordinator) error {
	if err := n.register(ctx, c); err != nil {
		return err
	}
	if err := n.openTransactions(c); err != nil {
		return err
	}
	if err := n.awaitSharing(ctx); err != nil {
		return err
	}
	// This also applies the table locks that other nodes hold.
	if err := c.db.Sync(ctx); err != nil {
		return fmt.Errorf("reach the manager: %w", err)
	}
	// The statements of a cluster see to this themselves, and a lost anchor must not keep all clients out.
	if c.alone.Load() || n.opts.inspect != nil {
		if err := c.db.FinishDecisions(ctx); err != nil {
			return fmt.Errorf("finish the last commit: %w", err)
		}
	}
	if err := n.sweepTemporary(ctx, c, n.self.Node); err != nil {
		return fmt.Errorf("drop old temporary tables: %w", err)
	}
	registry := n.newSettings()
	system, err := settings.OpenSystem(ctx, n.meta, registry)
	if err != nil {
		return fmt.Errorf("read the values of ALTER SYSTEM: %w", err)
	}
	c.onClose(func(context.Context) error { system.Close(); return nil })
	n.openEngine(c, registry, system)
	cleaner := &janitor{n: n, c: c}
	if c.alone.Load() {
		if err := cleaner.pass(ctx); err != nil {
			return fmt.Errorf("finish dropped tables: %w", err)
		}
	}
	if n.opts.inspect != nil {
		return n.opts.inspect(ctx, n, c)
	}
	if c.alone.Load() && n.port != nil {
		n.startJobs(&c.closers, n.onMetadataChange("first_join", func(ctx context.Context) { n.stopBeingAlone(ctx, c) }))
	}
	emptyShards := &expirer{catalog: c.catalog, db: c.db, inCharge: n.expires, state: n.tableState}
	n.startJobs(&c.closers,
		periodic("coordinator_cleanup", admission.Vital, janitorEvery, n.asManager(cleaner.run)),
		periodic("empty_shards", admission.Optional, expireEvery, emptyShards.dropUnwrittenShards),
		periodic("orphaned_indexes", admission.Optional, expireEvery, (&indexSweeper{n: n, c: c}).run))
	n.startPurging(c)
	n.openJobs(c)
	n.startMover(c)
	remover := &expiry.Remover{
		Catalog: c.catalog, DB: c.db, Memory: c.engine.Memory, Clock: n.clock.Confirmed,
		Expired: n.dueTimers.Expired, InCharge: n.expires,
	}
	n.startJobs(&c.closers, remover.Job())
	n.openSessions(c)
	n.openSamples(c)
	n.startBackups(c)
	n.startArchiveJobs(c)
	n.letTimestampsCatchUp(c)
	// The scheduler starts last, because a job of add_job runs any SQL in a session of its own.
	n.startJobs(&c.closers, vital("job_schedules", jobs.TickEvery, c.engine.Jobs.Tick))
	return nil
}

// register enters the coordinator in the metadata, and keeps it alive there until it ends.
func (n *Node) register(ctx context.Context, c *coordinator) (err error) {
	if n.hasLostID() { // a registration would end the coordinator of the ID's new owner
		return leftError(n.self.Node)
	}
	alone := n.isAlone()
	if c.registration, err = n.registry.Register(ctx, n.self.Node, alone); err != nil {
		return err
	}
	c.onClose(func(ctx context.Context) error {
		// Others then release its locks at once. If this fails, its lease expires.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_, _ = n.registry.Expire(ctx, c.registration.Coordinator)
		return nil
	})
	n.startJobs(&c.closers, vital("heartbeats", live.RenewEvery, func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, 2*live.RenewEvery)
		defer cancel()
		_ = c.registration.Renew(ctx) // hasEnded tells whether it was too late
	}))
	// A node that joined just before the registration has not seen it, and may be serving already.
	if _, err := n.cluster.WaitRev(ctx, c.registration.CreateRev()); err != nil {
		return err
	}
	if n.hasLostID() { // the view was out of date before
		return leftError(n.self.Node)
	}
	if alone && !n.isAlone() {
		return c.registration.Share(ctx)
	}
	c.alone.Store(alone)
	return nil
}

// stopBeingAlone makes way for other coordinators once a second node has joined.
func (n *Node) stopBeingAlone(ctx context.Context, c *coordinator) {
	if c.alone.Load() && !n.isAlone() && c.db.Share(ctx) == nil && c.registration.Share(ctx) == nil {
		c.alone.Store(false)
	}
}

// awaitSharing waits until no other node's coordinator acts as the only one. Until then that one
// relies on leading every group and on knowing every table lock.
func (n *Node) awaitSharing(ctx context.Context) error {
	for {
		v := n.registry.View()
		if all := v.Coordinators(); !v.Alone() || len(all) == 1 && all[0].Node == n.self.Node {
			return nil
		}
		if tick.Sleep(ctx, pollEvery) != nil {
			return fmt.Errorf("wait for the first node to end its schema changes: %w", context.Cause(ctx))
		}
	}
}

func (n *Node) openTransactions(c *coordinator) (err error) {
	tables := n.catalog.As(c.registration.Coordinator)
	c.catalog = tables
	c.onClose(func(context.Context) error { tables.Halt(); return nil })
	seal := time.Duration(0) // the default
	if n.opts.inspect != nil {
		seal = -1
	}
	c.db, err = txn.New(txn.Options{
		Host: n.host, Oracle: n.routing.oracle, Cluster: n.routing.manager.Shards(n.cluster, c.registration.Coordinator),
		Data: n.data, Terms: inverted.AppendTerms, Record: pgoutput.Record, RecordTruncate: pgoutput.RecordTruncate,
		EmptyRecord: pgoutput.EmptyRecord(),
		StageBytes:  n.memory.WriteChunks() * replica.MaxInline, StageCalls: n.memory.WriteChunks(),
		Table: tables.Stored, Tables: tables.Select(func(t *schema.Table) bool { return t.History > 0 }), Settle: tables.Settle,
		TablesFrom: tables.TablesFrom, Former: tables.Former, Tracked: tables.TrackedStorages(store.TrackedTables),
		Derive: func(ctx context.Context, t *schema.Table) (txn.Derive, func(), error) {
			return deriveOf(ctx, tables.View(), t)
		},
		Peers: &txn.Peers{
			Router: n.routing.router, Registry: n.registry, Manager: n.routing.manager, Alone: c.alone.Load(),
			Catalog: func() (reached, changed int64) {
				v := tables.View()
				return v.Rev(), v.DefinitionsRev()
			},
			WaitCatalog: func(ctx context.Context, rev int64) error {
				_, err := tables.WaitRev(ctx, rev)
				return err
			},
		},
		Node: n.self.Node, Epoch: c.registration.Epoch, MaxTxnBytes: n.opts.Config.MaxTxnBytes, MaxTxnKeys: n.memory.TransactionKeys(),
		Doubt: func() { c.doubt.Store(true) }, Room: n.health.room, SealQuiet: seal, TableWaits: &n.counters.TableWaits,
		CheckTempSpace: n.health.disk.Load().Room,
		Logger:         n.log.With(slog.String("component", "txn")),
	})
	if err != nil {
		return fmt.Errorf("open transactions: %w", err)
	}
	c.onClose(func(context.Context) error { return c.db.Close() })
	return nil
}

// statisticsDir returns where the planner's statistics are stored, or "" if the node leaves no files for them.
func (n *Node) statisticsDir() string {
	if n.opts.Config.Memory || n.opts.inspect != nil {
		return ""
	}
	return n.dir.Sub(datadir.StatisticsFolder)
}

// newSettings returns the run-time parameters, with the defaults that the node's flags give them.
func (n *Node) newSettings() *settings.Registry {
	registry := settings.NewRegistry(Version, n.files.Sessions, settings.SharedBuffers(n.opts.Config.Cache), settings.SlotLimit(n.slotLimit()), settings.HBAFile(n.opts.Config.HBAFile))
	registry.SetAuditDefaults(n.configuredAudit())
	if d := n.opts.Config.LogMinDuration; d != nil {
		registry.LogStatementsFrom(*d)
	}
	return registry
}

func (n *Node) openEngine(c *coordinator, registry *settings.Registry, system *settings.System) {
	c.statementMemory, c.otherMemory = op.NewNodeAccounts(n.memory.Clients, n.memory.Statements)
	activity := monitor.NewActivity()
	samples := statistics.New(c.db, c.catalog, n.cluster, n.statisticsDir(), n.log.With(slog.String("component", "statistics")))
	watcher := monitor.New(monitor.Options{
		Router: n.routing.router, Cluster: n.cluster, DB: c.db, Data: n.data, Activity: activity, Report: n.reporter.ReportAll, Cancel: n.cancelStatement,
		Coordinators:   func() []live.Coordinator { return n.registry.View().Coordinators() },
		Host:           n.host,
		Stats:          n.stats,
		Vitals:         &n.vitals,
		Warnings:       n.healer.Warnings,
		KeepStatistics: samples.Receive,
		Backlog:        n.backlog,
		Reload: func(ctx context.Context, request monitor.ReloadRequest) (err error) {
			if request.Files {
				err = n.Reload()
			}
			return errors.Join(err, system.CatchUp(ctx))
		},
		NodeOf: func(pid uint32) schema.NodeID { return schema.NodeID(pgwire.NodeOfPID(pid)) },
	})
	c.onClose(func(context.Context) error { watcher.Close(); return nil })
	c.engine = &session.Engine{Engine: statement.Engine{
		DueSearches: make(chan statement.DueSearch, statement.DueSearchesBuffer),

		Catalog: c.catalog, Cluster: n.cluster, DB: c.db, System: syscat.New(c.catalog, n.cluster, n.routing.oracle, watcher, samples, n.meta, n.began),
		Activity: activity, Monitor: watcher, Statistics: samples, Sequences: n.routing.sequences,
		Notifications: n.notifications, Epoch: c.registration.Epoch, Stats: n.stats, Feeds: n.feeds,
		Settings: registry, SystemSettings: system, Skeletons: skel.NewCache(skeletonBytes),
		Memory: c.statementMemory, Spool: n.spool,
		StateMemory: op.NewAccount(c.otherMemory, n.memory.Statements), PlanMemory: op.NewAccount(c.otherMemory, n.memory.Statements/2),
		Workers: n.opts.Workers, Version: Version, Clock: n.clock.Now, ConfirmedClock: n.clock.Confirmed, TrustedClock: n.clock.Trusted,
		Logger: n.log.With(slog.String("component", "session")), Audit: n.audit,
	}}
	c.engine.System.RotateSecret, c.engine.System.Feeds, c.engine.System.Rules = n.rotateSecret, n.feeds, n.access.rules
	c.engine.System.ConfirmClock = n.clock.Confirm
	c.engine.System.RecoverGroups = func(ctx context.Context, lost []schema.NodeID, dryRun bool) (string, error) {
		return n.recoverGroups(ctx, c, lost, dryRun)
	}
	values := value.Default()
	values.Zones = value.NewZones()
	c.engine.Rollups = &rollup.Service{
		Catalog: c.catalog, Cluster: n.cluster, DB: c.db, Memory: c.engine.Memory, Spool: n.spool, Values: values,
		Workers: c.engine.Workers, Version: Version, Clock: c.engine.Clock, Statistics: samples.Of,
	}
	c.engine.Kept = n.newKeptService(c)
	n.openArchives(c)
	c.db.SetGates(c.engine.Rollups.Gate)
	c.db.Retention.OnDrop(c.engine.Rollups.BeforeDrop)
	c.db.Retention.FilterExpiry(c.engine.Rollups.Droppable)
}

func (n *Node) openSessions(c *coordinator) {
	stopFragments := n.serveFragments(c.engine)
	c.onClose(func(context.Context) error { stopFragments(); return nil })
	n.startJobs(&c.closers,
		maintenance.DueSearchJob(&c.engine.Engine),
		background.Job{Name: maintenance.IndexJob, Class: admission.Awaited, Every: indexesEvery, Run: background.Do(c.engine.FinishIndexes)},
		periodic(maintenance.IndexJob, admission.Awaited, expireEvery, n.asManager(func(ctx context.Context) error {
			c.engine.SettleDueIndexes(ctx)
			return nil
		})),
		background.Job{Name: "statistics", Class: admission.Optional, Every: statistics.RefreshEvery, Run: background.Do(c.engine.Statistics.Refresh)})
	c.onClose(func(ctx context.Context) error { n.notifications.Retire(ctx); return nil })
	c.wire = pgwire.NewServer(n.unlessDraining(c.engine.Open), pgwire.Options{
		MaxConnections: n.files.Sessions, MessageMemory: n.memory.Statements, Account: c.engine.Account, DecoyKey: n.self.DecoyKey(),
		Node: uint16(n.self.Node), BeforeLogin: c.engine.CatchUp, ForwardCancel: c.engine.Monitor.ForwardCancel,
		Admission: n.turns, NodeMemory: c.otherMemory, TLS: n.tls, Guard: !n.opts.Config.Insecure,
		Rules: n.access.rules, IsMember: c.engine.IsMember, Authority: n.access.authority, Throttle: n.access.throttle,
		Logger: n.log.With(slog.String("component", "pgwire")), Audit: n.audit, ResolveDatabase: c.engine.ResolveDatabase,
	})
	c.onClose(func(ctx context.Context) error { c.wire.Close(ctx); return nil })
}

// cancelStatement executes a cancel request that another node has forwarded.
func (n *Node) cancelStatement(pid, secret uint32) {
	if c := n.coordinator.Load(); c != nil && c.wire != nil {
		c.wire.Cancel(pid, secret)
	}
}

// haltAfter is how long a coordinator that stops waits for running statements and for commits of
// unknown outcome.
const haltAfter = 20 * time.Second

// stopCoordinator ends the coordinator, if there is one. It waits for running statements only while
// they can still succeed.
func (n *Node) stopCoordinator(ctx context.Context) error {
	c := n.coordinator.Swap(nil)
	if c == nil {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	var watch sync.WaitGroup
	watch.Go(func() {
		for end := time.Now().Add(haltAfter); !n.hasEnded(c) && c.db.Connected() && time.Now().Before(end); {
			if tick.Sleep(ctx, pollEvery) != nil {
				break
			}
		}
		c.db.Halt()
		c.catalog.Halt()
		cancel()
	})
	err := c.end(ctx)
	cancel()
	watch.Wait()
	return err
}

// indexesEvery is how often a coordinator looks for indexes that a statement has left half built.
const indexesEvery = 2 * time.Second

// skeletonBytes bounds the cache of parsed statement shapes.
const skeletonBytes = 16 << 20
