package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/write"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/server/config"
	"github.com/dejaq/fasti/server/node/datadir"
	"github.com/dejaq/fasti/server/service/syscat"
)

// inspector looks into a node instead of letting it serve. Unless Options.inspectInPlace is set,
// the node does not change the data directory: its stores write into memory, its metadata is a copy.
type inspector func(context.Context, *Node, *coordinator) error

// errInspected ends the start of such a node.
var errInspected = errors.New("node: inspected")

// Check verifies the data directory c.Data, which no node may use meanwhile, and changes
// nothing there: the checksums of all files, the replication logs, and, as the node would find
// them after a start, the tables with their shards, indexes and columnar copies. It writes to
// out how far it is and what is wrong, and returns how many findings that were.
func Check(ctx context.Context, c config.Config, out io.Writer, logger *slog.Logger) (findings int, err error) {
	dir, err := datadir.OpenExisting(c.Data)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	if dir.IsBeingReplaced() {
		return 0, interruptedRecoveryError(dir)
	}
	k := check{config: c, out: out, logger: logger, said: time.Now()}
	if err := k.stores(ctx); err != nil || k.findings > 0 {
		// What stands on damaged files would only repeat it.
		return k.findings, err
	}
	if i, err := datadir.ReadIdentity(c.Data); err == nil && i.Members != nil {
		k.say("the tables are not verified, because that needs the other nodes of the cluster")
		return k.findings, nil
	}
	k.config.SQL, k.config.HTTP, k.config.RPC = "", "", ""
	n, err := Start(ctx, Options{Config: k.config, Logger: logger, OnFatal: k.report, inspect: k.tables})
	switch {
	case err == nil:
		return k.findings, errors.Join(errors.New("the node leads none of its groups"), n.Close(ctx))
	case errors.Is(err, errInspected):
		return k.findings, nil
	case ctx.Err() != nil:
		return k.findings, ctx.Err()
	}
	k.report(fmt.Errorf("a node would fail to start: %w", err))
	return k.findings, nil
}

// check is one run of Check.
type check struct {
	config config.Config
	out    io.Writer
	logger *slog.Logger
	said   time.Time // when progress was last told

	mu       sync.Mutex // of findings and of what is said
	findings int
}

func (k *check) say(format string, args ...any) {
	k.mu.Lock()
	defer k.mu.Unlock()
	_, _ = fmt.Fprintf(k.out, format+"\n", args...)
}

func (k *check) report(err error) {
	k.say("DAMAGED: %v", err)
	k.mu.Lock()
	k.findings++
	k.mu.Unlock()
}

// stores verifies the files of both stores, and the logs against the data.
func (k *check) stores(ctx context.Context) (err error) {
	fs, cache := store.Overlay(store.DiskFS()), store.NewCache(k.config.Cache)
	defer cache.Close()
	k.say("files of raft") // opening the logs verifies all their checksums
	log, err := raftlog.OpenStore(raftlog.Options{Dir: filepath.Join(k.config.Data, "raft"), FS: fs, Logger: k.logger})
	if err != nil {
		k.report(err)
	} else {
		defer func() { err = errors.Join(err, log.Close()) }()
	}
	data, err := store.Open(store.Options{Dir: filepath.Join(k.config.Data, "data"), FS: fs, Cache: cache, Logger: k.logger, OnFatal: k.report})
	if err != nil {
		k.report(err)
		return nil
	}
	defer func() { err = errors.Join(err, data.Close()) }()
	k.say("files of data")
	if err := data.Check(ctx, k.progress, k.report); err != nil {
		return err
	}
	if k.findings > 0 {
		return nil
	}
	groups, entries, err := replica.Check(log, data, k.report)
	k.say("logs of %d groups: %d entries", len(groups), entries)
	return err
}

// progress tells each few seconds how far something is.
func (k *check) progress(done, all uint64) {
	if time.Since(k.said) > 5*time.Second {
		k.said = time.Now()
		k.say("  %d of %d MiB", done>>20, all>>20)
	}
}

// tables is the inspector that verifies all tables.
func (k *check) tables(ctx context.Context, _ *Node, c *coordinator) error {
	view, db := c.catalog.View(), c.db
	for _, t := range view.TablesWithKept() {
		name := t.Namespace + "." + t.Name
		report := func(err error) { k.report(fmt.Errorf("table %s: %w", name, err)) }
		derive, end, err := deriveOf(ctx, view, t)
		if err != nil {
			report(err)
			continue
		}
		rows, err := db.Check(ctx, t, derive, report)
		end()
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			report(err)
		default:
			k.say("table %s: %d rows, %d indexes", name, rows, len(t.Indexes))
		}
	}
	// The storage that a rewrite has replaced stays for as long as the table's history needs it.
	isOwned := func(storage schema.TableID) bool {
		successor, _ := view.Former(storage)
		return view.Stores(storage) || successor != nil
	}
	return errors.Join(errInspected, db.CheckStorages(isOwned, k.report))
}

// deriveOf returns what computes the expressions of a table's indexes, nil if it has none, and
// what ends that.
func deriveOf(ctx context.Context, view *catalog.View, t *schema.Table) (derive txn.Derive, end func(), err error) {
	if len(t.Derived()) == 0 {
		return nil, func() {}, nil
	}
	derived, err := planner.Derived(view, t, syscat.NamesIn(view.In(t.Database)))
	if err != nil {
		return nil, nil, err
	}
	d, err := write.NewDeriver(t, derived)
	if err != nil {
		return nil, nil, err
	}
	q := op.NewContext(ctx, op.Options{})
	return func(b *vector.Batch) (*vector.Batch, error) { return d.Derive(q, b) }, q.Close, nil
}
