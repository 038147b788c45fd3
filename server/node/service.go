package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/pgwire"
	"github.com/dejaq/fasti/server/session"
	"github.com/dejaq/fasti/server/settings"
	"github.com/dejaq/fasti/server/syscat"
	"github.com/dejaq/fasti/sql/skel"
)

// service runs statements: the upper half of a node, there while the node leads the groups.
// Locks, sequences' caches, temporary tables and sessions live in its memory, and end with it.
type service struct {
	term    uint64 // of the system group, in which it may serve
	wire    *pgwire.Server
	db      *txn.DB
	catalog *catalog.Catalog
	closers
	// doubt is set when only another service can learn what became of a commit.
	doubt atomic.Bool
}

// incumbent says how far back what coordinators have left is orphaned.
type incumbent struct {
	term, epoch uint64
	// decided is the transaction of the newest change of the catalog.
	decided replica.TxnID
}

// attemptBits leaves room for several services in a term of the system group: each has an
// epoch of its own, by which the metadata and the ids of transactions tell them apart.
const attemptBits = 16

// serve opens the service of a term, in which this node leads all groups. After an error
// nothing of it is left.
func (n *Node) serve(ctx context.Context, term uint64) error {
	if term != n.lastTerm {
		n.lastTerm, n.attempts = term, 0
	}
	if n.attempts >= 1<<attemptBits {
		return fmt.Errorf("no service could go on in term %d", term)
	}
	s := &service{term: term}
	epoch := term<<attemptBits | n.attempts
	if err := n.openService(ctx, s, epoch); err != nil {
		n.incumbent.Store(nil)
		return errors.Join(err, s.end(context.WithoutCancel(ctx)))
	}
	n.service.Store(s)
	return nil
}

func (n *Node) openService(ctx context.Context, s *service, epoch uint64) error {
	c := &n.opts.Config
	if err := n.cluster.Lead(ctx, epoch); err != nil {
		return err
	}
	n.attempts++ // the epoch is used
	tables, err := catalog.Open(ctx, n.meta, catalog.Options{})
	if err != nil {
		return fmt.Errorf("open catalog: %w", err)
	}
	s.catalog = tables
	s.onClose(func(context.Context) error { return tables.Close() })
	decision, err := tables.Decision(ctx)
	if err != nil {
		return fmt.Errorf("read the last decision: %w", err)
	}
	decided, _ := txn.Decided(decision)
	n.incumbent.Store(&incumbent{term: s.term, epoch: epoch, decided: decided})
	n.host.SetSchema(schemaChecker{tables})
	n.host.SetOracle(n.oracle)
	seal := time.Duration(0) // the default
	if n.opts.inspect != nil {
		seal = -1
	}
	s.db, err = txn.New(txn.Options{
		Host: n.host, Oracle: n.oracle, Cluster: n.cluster, Table: tables.Stored, Data: n.data,
		Tables: func() []*schema.Table { return tables.View().Tables() },
		Node:   n.cluster.Node(), Epoch: epoch, MaxTxnBytes: c.MaxTxnBytes,
		Settle: tables.Settle,
		Doubt:  func() { s.doubt.Store(true) }, Room: n.health.room, SealQuiet: seal, Logger: n.log.With("component", "txn"),
	})
	if err != nil {
		return fmt.Errorf("open transactions: %w", err)
	}
	s.onClose(func(context.Context) error { return s.db.Close() })
	if err := s.db.Finish(ctx, decision); err != nil {
		return fmt.Errorf("finish the last commit: %w", err)
	}
	if err := tables.SweepDrafts(ctx); err != nil {
		return err
	}
	if err := tables.SweepTemporary(ctx); err != nil {
		return err
	}
	if err := s.db.Recover(ctx, tables.View().Stores); err != nil {
		return fmt.Errorf("finish dropped tables: %w", err)
	}
	if n.opts.inspect != nil {
		return n.opts.inspect(ctx, tables, s.db)
	}
	s.onClose(every(manageMembersEvery, (&membershipManager{n: n}).run))
	s.onClose(every(expireEvery, (&expirer{catalog: tables, db: s.db, log: n.log}).run))
	s.onClose(background(n.balance))

	activity := syscat.NewActivity()
	engine := &session.Engine{
		Catalog: tables, Cluster: n.cluster, DB: s.db, System: syscat.New(tables, n.cluster, n.host, n.oracle, activity, s.db.Builds, n.began), Activity: activity,
		Settings: settings.NewRegistry(Version, n.files.Sessions), Skeletons: skel.NewCache(skeletonBytes),
		Memory: op.NewAccount(nil, queryMemory(c.Cache)), Spool: n.spool, Report: n.reporter.ReportAll,
		Workers: cmp.Or(n.opts.Workers, runtime.GOMAXPROCS(0)), Version: Version, Clock: time.Now, Logger: n.log.With("component", "session"),
	}
	engine.FindIndexes()
	s.onClose(every(indexesEvery, engine.FinishIndexes))
	// Also where no address is public: other nodes pass on who comes to theirs.
	s.wire = pgwire.NewServer(n.unlessDraining(engine.Open), pgwire.Options{
		MaxConnections: n.files.Sessions, Account: engine.Account, DecoyKey: n.self.Secret,
		TLS: n.tls, Guard: !c.Insecure, Logger: n.log.With("component", "pgwire"),
	})
	s.onClose(func(ctx context.Context) error { s.wire.Close(ctx); return nil })
	return nil
}

// isSuperuser checks a login for profiles (admin.Login) by the rules for SQL clients of other
// machines. It refuses everybody while the node has no service, which is what knows the roles.
func (n *Node) isSuperuser(user, password, client string) bool {
	s := n.service.Load()
	return s != nil && s.wire.CheckSuperuser(user, password, client)
}

// haltAfter is how long a service that ends waits for running statements and for commits of
// unknown outcome.
const haltAfter = 20 * time.Second

// retire ends the service, if there is one. Running statements are waited for only while this node
// leads, and not for ever: they could not end well.
func (n *Node) retire(ctx context.Context) error {
	s := n.service.Swap(nil)
	if s == nil {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	var watch sync.WaitGroup
	watch.Go(func() {
		for end := time.Now().Add(haltAfter); n.leads() == s.term && time.Now().Before(end); {
			select {
			case <-time.After(leadEvery):
			case <-ctx.Done():
				return
			}
		}
		s.db.Halt()
		s.catalog.Halt()
		cancel()
	})
	err := s.end(ctx)
	cancel()
	watch.Wait()
	n.incumbent.Store(nil)
	return err
}

// gone reports whether the service that a transaction ran in is over.
func (n *Node) gone(_ schema.NodeID, epoch uint64) bool {
	i := n.incumbent.Load()
	return i != nil && epoch < i.epoch
}

// committed reports whether the newest change of the catalog has committed a transaction of a
// service that is over. Whoever has not led when he found it may have missed a newer change.
func (n *Node) committed(ctx context.Context, id replica.TxnID) (bool, error) {
	i := n.incumbent.Load()
	if i == nil {
		return false, replica.ErrNotLeader
	}
	if err := n.host.Group(schema.SystemGroup).Confirm(ctx, i.term); err != nil {
		return false, err
	}
	return id == i.decided, nil
}

// indexesEvery is how often the service looks for indexes that a statement has left half built.
const indexesEvery = 2 * time.Second

// skeletonBytes bounds the cache of parsed statement shapes.
const skeletonBytes = 16 << 20

// queryMemory is the budget of all running statements in bytes: as much as the
// cache has, and at least 256 MiB.
func queryMemory(cache int64) int64 { return max(cache, 256<<20) }

// schemaChecker tells a group at commit whether tables changed meanwhile.
type schemaChecker struct{ catalog *catalog.Catalog }

// Check implements replica.Schema.
func (s schemaChecker) Check(ctx context.Context, rev int64, tables []replica.TableVersion) error {
	view, err := s.catalog.WaitRev(ctx, rev)
	if err != nil {
		return err
	}
	for _, t := range tables {
		if d := view.TableByID(t.Table); d == nil || d.Version != t.Version {
			return replica.ErrSchemaChanged
		}
	}
	return nil
}
