package embedded

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/dejaq/fasti/server/node"
)

// ErrClosed is what Err returns after Close, unless the database had stopped before.
var ErrClosed = errors.New("fasti: the database is closed")

// failedShutdownWait bounds the wait for a node's shutdown after a storage failure. Pebble and etcd
// cannot always be closed then, and neither can a file on a stalled disk.
const failedShutdownWait = 5 * time.Second

// DB is a running database: one node, which may be part of a cluster. It is safe for concurrent use.
type DB struct {
	node       *node.Node
	connConfig *pgx.ConnConfig
	// These stay valid after the node has closed.
	nodeID         int
	clusterID, rpc string
	routes         http.Handler

	// running ends when the database stops for any reason, and its cause is that reason.
	running context.Context
	stop    context.CancelCauseFunc
	// healthy ends when the storage fails, which can also happen during the shutdown.
	healthy context.Context
	fail    context.CancelCauseFunc

	// dialing is read-locked during each dial, so that the shutdown can wait for them.
	dialing sync.RWMutex
	// released is closed when the node has shut down, with the result in shutdownErr.
	released    chan struct{}
	shutdownErr error
}

// Open starts the database in dir, and creates the directory if it does not exist. If dir is empty,
// the data is kept in memory until Close. Only one database can have a directory open at a time.
//
// ctx bounds only the start, which in a cluster waits for a majority of the nodes.
func Open(ctx context.Context, dir string, o Options) (*DB, error) {
	c, err := o.nodeConfig(dir)
	if err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	db := &DB{released: make(chan struct{})}
	if db.connConfig, err = db.newConnConfig(); err != nil {
		return nil, err
	}
	db.healthy, db.fail = context.WithCancelCause(context.Background())
	db.running, db.stop = context.WithCancelCause(db.healthy)

	// The node starts on another goroutine, because a storage failure can block the start for ever.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	started := make(chan struct{})
	go db.run(ctx, started, node.Options{
		Config: c, Logger: o.Logger, Registerer: o.Registerer, RewordHint: nameOptions,
		OnFatal: func(err error) { db.fail(reword(err)) },
		OnStop:  func(err error) { db.stop(reword(err)) },
	})
	select {
	case <-started:
		return db, nil
	case <-db.Done():
		cancel()
		return nil, errors.Join(db.Err(), db.awaitShutdown())
	}
}

// run starts the node, and shuts it down when the database stops.
func (db *DB) run(ctx context.Context, started chan<- struct{}, o node.Options) {
	defer close(db.released)
	defer func() {
		// The storage libraries panic on some corrupt files when they open them.
		if p := recover(); p != nil {
			db.fail(fmt.Errorf("fasti: %v", p))
		}
	}()
	n, err := node.Start(ctx, o)
	if err != nil {
		db.stop(reword(err))
		return
	}
	db.node, db.nodeID, db.clusterID, db.rpc = n, n.ID(), n.ClusterID(), n.RPC()
	db.routes = n.Handler()
	close(started)

	<-db.Done()
	db.dialing.Lock()
	db.node = nil
	db.dialing.Unlock()
	// Running statements get time to finish only as long as the storage works.
	db.shutdownErr = n.Close(db.healthy)
}

func (db *DB) awaitShutdown() error {
	select {
	case <-db.released:
		return db.shutdownErr
	case <-db.healthy.Done():
	}
	select {
	case <-db.released:
		return db.shutdownErr
	case <-time.After(failedShutdownWait):
		return errors.New("fasti: the failed storage has not closed; its directory may stay locked until the process ends")
	}
}

func (db *DB) newConnConfig() (*pgx.ConnConfig, error) {
	// pgx fills in what the string leaves open from the PG* variables and ~/.pgpass. Those are meant
	// for some other server, so the string and the assignments below override them.
	c, err := pgx.ParseConfig("host=embedded port=5433 user=fasti dbname=fasti sslmode=disable sslnegotiation=postgres " +
		"sslrootcert='' channel_binding=disable require_auth='' target_session_attrs=any connect_timeout=0")
	if err != nil {
		return nil, fmt.Errorf("fasti: configure pgx: %w", err)
	}
	c.Password, c.RuntimeParams = "", map[string]string{}
	c.LookupFunc = func(_ context.Context, host string) ([]string, error) { return []string{host}, nil }
	c.DialFunc = db.dial
	return c, nil
}

func (db *DB) dial(ctx context.Context, network, address string) (net.Conn, error) {
	db.dialing.RLock()
	defer db.dialing.RUnlock()
	if err := db.Err(); err != nil {
		return nil, err
	}
	return db.node.DialFunc(ctx, network, address)
}

// ConnConfig returns a new pgx configuration that connects to the database in-process, as the
// superuser fasti. The caller may change it, for example its User and Password, and may assign it
// to the ConnConfig field of a pgxpool.Config.
func (db *DB) ConnConfig() *pgx.ConnConfig { return db.connConfig.Copy() }

// Connector returns a connector for sql.OpenDB that connects as ConnConfig does.
func (db *DB) Connector() driver.Connector { return stdlib.GetConnector(*db.ConnConfig()) }

// Handler returns the web console, the health checks, the metrics and the routes for points, as the HTTP port of
// fasti start has them, with the same logins. It answers 503 once the database has stopped.
func (db *DB) Handler() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if db.Err() != nil {
			http.Error(w, "the database has stopped", http.StatusServiceUnavailable)
			return
		}
		db.routes.ServeHTTP(w, r)
	})
}

// Done returns a channel that is closed when the database stops: after Close, when its disk is full,
// when its storage fails, or when it has been removed from its cluster. The database then closes its
// connections and refuses new ones.
func (db *DB) Done() <-chan struct{} { return db.running.Done() }

// Err returns nil until Done is closed, and then the reason. That is ErrClosed after Close, and
// matches node.ErrLeftCluster after a decommission.
func (db *DB) Err() error { return context.Cause(db.running) }

// Close stops the database, and returns when its directory can be opened again. Running statements
// get up to 10 seconds to finish. It may be called more than once, and should also be called after
// Done.
//
// Close returns an error if the storage has failed or the shutdown was not clean. After a storage
// failure it waits at most 5 seconds, and the directory may stay locked until the process ends.
func (db *DB) Close() error {
	db.stop(ErrClosed)
	err := db.awaitShutdown()
	return errors.Join(context.Cause(db.healthy), err)
}
