package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/dejaq/fasti/executor/base/spool"
	"github.com/dejaq/fasti/executor/fragment"
	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/cluster/balancer"
	"github.com/dejaq/fasti/kv/cluster/feed"
	"github.com/dejaq/fasti/kv/cluster/heal"
	"github.com/dejaq/fasti/kv/cluster/rescue"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/rpc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/config"
	"github.com/dejaq/fasti/server/http/admin"
	"github.com/dejaq/fasti/server/http/ingest"
	"github.com/dejaq/fasti/server/http/metrics"
	"github.com/dejaq/fasti/server/node/datadir"
	"github.com/dejaq/fasti/server/node/peer"
	"github.com/dejaq/fasti/server/protocol/audit"
	"github.com/dejaq/fasti/server/protocol/socket"
	"github.com/dejaq/fasti/server/service/backup/schedule"
	"github.com/dejaq/fasti/server/service/clock"
	"github.com/dejaq/fasti/server/service/disk"
	"github.com/dejaq/fasti/server/service/due"
	"github.com/dejaq/fasti/server/service/notify"
	"github.com/dejaq/fasti/server/service/stats"
	"github.com/dejaq/fasti/server/service/vitals"
	"github.com/dejaq/fasti/server/session"
)

// Version is Fasti's version.
const Version = "0.10.0"

// Options starts a Node.
type Options struct {
	// Config says how the node runs. Its addresses may have port 0.
	Config config.Config
	// Workers is the most goroutines that share a scan, and that run long work at once. Default GOMAXPROCS.
	Workers int
	// Logger gets what an operator should know. Default: nothing is logged.
	Logger *slog.Logger
	// OnFatal is called when the node can no longer keep its promises, after a
	// failed fsync for instance. It must end the process, or have another goroutine call Close.
	// Start and Close may never return after such an error. Default: panic.
	OnFatal func(error)
	// OnStop is called when the node should be closed in good order and not go on: its disk
	// is full, it has left the cluster (ErrLeftCluster), or its cluster was recovered without it
	// (ErrSuperseded). It must not call Close itself. Default: OnFatal.
	OnStop func(error)
	// Registerer, unless nil, has the node's metrics from Start until Close.
	Registerer prometheus.Registerer
	// PromQL, unless nil, serves the read routes under /prometheus. Set it to New() of the package
	// server/prom/query. It is optional, because that package depends on Prometheus.
	PromQL ingest.QueryAPI
	// RewordHint, unless nil, changes the hints of SQL errors that advise raising a flag of fasti start.
	// It applies to the connections of DialFunc.
	RewordHint func(hint string) string
	// Testing is left zero, except by Fasti's own tests.
	Testing Testing
	// inspect, unless nil, is called instead of serving.
	inspect inspector
	// inspectInPlace lets inspect change the data directory.
	inspectInPlace bool
}

// Testing lets fault tests replace parts of a node's machine. It may change in any release.
type Testing struct {
	// Clock, unless nil, stands in for the machine's clock.
	Clock func() time.Time
	// Uptime, unless nil, stands in for clock.Uptime.
	Uptime func() time.Duration
	// FS, unless nil, stands in for the machine's file system, except for the metadata.
	FS store.FS
	// DirectoryBytes, unless 0, bounds the memory of package directory.
	DirectoryBytes int64
}

// Node is a running node. Its methods may be called by any number of goroutines.
type Node struct {
	opts  Options
	log   *slog.Logger
	audit *audit.Log
	began time.Time
	clock *clock.Clock
	// clockStep is the last result of clock.Review.
	clockStep atomic.Int64
	// isCopy says that the data directory has been copied, and that its backup schedule and archives may still be the original's.
	isCopy atomic.Bool
	// disowning is held by disownPlaces.
	disowning sync.Mutex
	// waitingArchives is the number of tables whose slices wait for their archives.
	waitingArchives atomic.Int64
	// pausedRetentions is the number of tables whose retention is paused.
	pausedRetentions atomic.Int64
	// notingRun guards the file in which the node notes that and the time.
	notingRun sync.Mutex
	files     config.FileLimits
	turns     *admission.Controller
	routes    admin.Routes
	jobs      *background.Registry
	closers

	sql, http, rpc net.Listener
	socket         net.Listener // of SQL too
	dir            *datadir.Dir
	self           *datadir.Identity
	tls            *tls.Config // of SQL and HTTP clients, nil for none
	access         access
	door           door
	port           *peer.Port // nil without rpc
	peers          *rpc.Peers
	fragments      fragment.Counters
	forwarded      atomic.Int64
	mux            wire.Mux // handlers of calls from other nodes
	data           *store.Store
	meta           *etcd.Store
	health         health
	metaHandler    etcd.Handler
	cluster        *cluster.Cluster
	host           *replica.Host
	healer         *heal.Healer
	rescues        *rescue.Service
	feeds          *feed.Service
	reporter       *balancer.Reporter
	catalog        *catalog.Catalog
	registry       *live.Registry
	routing        routing
	notifications  *notify.Hub
	dueTimers      *due.Service
	counters       *metrics.Counters
	spool          *spool.Dir
	memory         config.MemoryBudget
	stats          *stats.Node
	vitals         vitals.History

	coordinator atomic.Pointer[coordinator] // nil while none runs
	// managerTerm is the term in which this node is the manager, 0 while it is not.
	managerTerm atomic.Uint64
	// backupSchedule is the one that the node has read last, so that a scrape needs no quorum.
	backupSchedule atomic.Pointer[schedule.Schedule]

	joining joining

	keyring  *peer.Keyring
	secretMu sync.Mutex // held while the secrets change
	rotating sync.Mutex // held while this node drives a rotation

	closing context.Context // ends when Close begins
	close   context.CancelFunc
	ready   chan struct{} // closed when all layers are there
}

// closers end what was started, newest first.
type closers []func(context.Context) error

// onClose remembers how to end what was just started.
func (c *closers) onClose(f func(context.Context) error) { *c = append(*c, f) }

func (c *closers) end(ctx context.Context) error {
	var errs []error
	for i := len(*c) - 1; i >= 0; i-- {
		if err := (*c)[i](ctx); err != nil {
			errs = append(errs, err)
		}
	}
	*c = nil
	return errors.Join(errs...)
}

// Start starts a node and returns when it takes clients. After an error everything that
// was started has ended.
func Start(ctx context.Context, o Options) (*Node, error) {
	if err := o.Config.Validate(); err != nil {
		return nil, err
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.OnFatal == nil {
		o.OnFatal = func(err error) { panic(fmt.Sprintf("fasti: %v", err)) }
	}
	if o.OnStop == nil {
		o.OnStop = o.OnFatal
	}
	o.Workers = cmp.Or(o.Workers, runtime.GOMAXPROCS(0))
	n := &Node{opts: o, memory: o.Config.MemoryBudget(), began: time.Now(), files: config.ProcessFileLimits(), ready: make(chan struct{})}
	n.turns = admission.New(o.Workers)
	n.openLog()
	n.opts.OnFatal = func(err error) { o.OnFatal(n.explainFatal(err)) }
	n.stats = stats.New(func(id schema.TableID) bool { return n.catalog.View().TableByID(id) != nil })
	n.closing, n.close = context.WithCancel(context.Background())
	if err := n.start(ctx); err != nil {
		return nil, errors.Join(err, n.Close(context.WithoutCancel(ctx)))
	}
	return n, nil
}

// start builds the layers bottom up. Listeners come first: a port that is taken is
// found before anything is written.
func (n *Node) start(ctx context.Context) error {
	c := &n.opts.Config
	for _, name := range c.HoldWork {
		if err := n.jobs.Hold(ctx, name, background.Forever); err != nil {
			return err
		}
	}
	if err := n.listen(); err != nil {
		return err
	}
	var err error
	if n.tls, err = n.clientTLS(); err != nil {
		return err
	}
	if err := n.openAccess(); err != nil {
		return err
	}
	n.counters = metrics.NewCounters()
	exported := prometheus.NewRegistry()
	n.registerHealthMetrics(exported)
	n.routes = admin.NewRoutes(withProcessMetrics(exported), n.takesClients, n.troubles, n.httpAccess(),
		admin.Probe("/caughtupz", n.newCatchUpProbe()), n.newIngest(exported).Register, n.newConsole().Register)
	if n.http != nil {
		n.closeHTTPInTime(admin.Serve(admin.WithConnectionLimit(admin.WithOptionalTLS(n.http, n.tls), n.maxHTTPConnections()), n.routes))
	}

	dir, fs, err := n.openDirectory()
	if err != nil {
		return err
	}
	n.dir = dir
	n.onClose(func(context.Context) error { return dir.Close() })
	if err := n.upgradeDirectory(); err != nil {
		return err
	}
	if n.self, err = n.identify(dir); err != nil {
		return err
	}
	if n.keyring, err = peer.NewKeyring(n.self.Secrets()); err != nil {
		return err
	}
	n.joining.init(n.self.Node)
	n.openDoor()
	var server *rpc.Server
	if n.rpc != nil {
		if server, err = n.openPort(); err != nil {
			return err
		}
	}

	if n.self.Node == 0 {
		if err := n.join(ctx); err != nil {
			return err
		}
	}

	if !c.Memory && n.opts.inspect == nil {
		w, err := disk.Watch(disk.Options{
			Dir: dir.Path(), FS: fs, Stop: n.opts.OnStop, Reclaim: n.health.reclaim, Logger: n.log, Background: n.jobs,
			Ballast: c.Reserve, Stores: []string{dir.Sub("raft"), dir.Sub("data")},
		})
		if err != nil {
			return err
		}
		n.health.disk.Store(w)
		n.onClose(func(context.Context) error { w.Close(); return nil })
	}

	if n.port != nil {
		if err := n.catchUpSecret(ctx); err != nil {
			return err
		}
		n.startJobs(&n.closers, vital("secret_rotation", followSecretEvery, n.followRotation()))
	}

	cache := store.NewCacheWithFiles(c.Cache, n.files.StoreFiles)
	cache.TurnOff(c.CachesOff)
	n.onClose(func(context.Context) error { cache.Close(); return nil })
	raft, err := raftlog.OpenStore(raftlog.Options{Dir: n.storePath(dir, "raft"), FS: fs, Logger: n.log, OnFatal: n.opts.OnFatal})
	if err != nil {
		return fmt.Errorf("open raft store: %w", err)
	}
	n.onClose(func(context.Context) error { return raft.Close() })
	n.data, err = store.Open(store.Options{
		Dir: n.storePath(dir, "data"), FS: fs, Cache: cache,
		Logger: n.log, OnFatal: n.opts.OnFatal, Park: n.parks(),
		CheckCompactionSpace: n.health.disk.Load().CheckCompactionSpace, Admission: n.turns, Background: n.jobs,
		KeepsFiles: n.opts.inspect == nil,
	})
	if err != nil {
		return fmt.Errorf("open data store: %w", err)
	}
	n.onClose(func(context.Context) error { return n.data.Close() })
	n.health.setStores(raft, n.data)
	n.onClose(func(context.Context) error { n.health.setStores(nil, nil); return nil })

	if err := n.openMetadata(ctx, raft); err != nil {
		return err
	}

	if err := n.openCatalog(ctx); err != nil {
		return err
	}

	if err := n.liftLevel(ctx); err != nil {
		return err
	}

	host := replica.Options{
		Log: raft, Data: n.data, Node: n.cluster.Node(), Epoch: n.cluster.Epoch(), DirectoryBytes: n.opts.Testing.DirectoryBytes,
		Room: n.health.disk.Load().Reserve, Admission: n.turns, Background: n.jobs, HasOtherVoters: n.hasOtherVoters,
		Logger: n.log.With(slog.String("component", "replica")), OnFatal: n.opts.OnFatal, Banned: n.isShunned, FastFailover: n.opts.Config.FastFailover,
		SpareBytes: n.health.disk.Load().Spare, Laggards: n.laggards,
		CommitLocksMax: 2 * n.memory.TransactionKeys(), // a lock takes half as much as a key
	}
	n.routing.setHooks(&host)
	balancer.Configure(&host, n.cluster.View())
	if n.port != nil {
		n.openPeers()
		host.Transport = n.peers
		server.RelayThrough(n.peers)
	}
	n.openClock(ctx)
	if n.host, err = replica.Open(host); err != nil {
		if d := store.Damage(err); d != nil {
			err = d
		}
		if errors.Is(err, replica.ErrDataBehindLog) { // no group has run yet
			n.data.Reject()
		}
		return fmt.Errorf("open replication groups: %w", err)
	}
	n.openRouting()
	n.onClose(func(ctx context.Context) error {
		n.host.PrepareToLeave(ctx)
		ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
		defer cancel()
		_ = n.host.Leave(ctx) // else the others find out by themselves
		n.routing.close()
		return n.host.Close()
	})
	if server != nil {
		server.Attach(n.cluster.ID(), n.self.Node, n.host)
	}
	if n.spool, err = spool.Open(dir.Sub("spool"), n.health.disk.Load().Room); err != nil {
		return fmt.Errorf("open folder of temporary files: %w", err)
	}

	if n.opts.inspect == nil {
		if err := dir.Protect(); err != nil {
			return err
		}
	}

	if server != nil {
		server.Ready()
	}
	if err := n.startRoles(ctx); err != nil {
		return err
	}
	if n.port != nil && (!c.Memory || n.isEphemeral()) {
		n.startJobs(&n.closers, periodic("membership", admission.Vital, followEvery, (&membershipFollower{n: n}).run))
	}
	n.registerMetrics(exported, raft)
	n.recordVitals()
	if err := n.exportMetrics(exported); err != nil {
		return err
	}
	if err := n.data.ReleaseFiles(); err != nil {
		n.log.Warn("failed to delete obsolete files", slog.Any("error", err))
	}
	close(n.ready)
	n.log.Info("node is up",
		slog.String("sql", address(n.sql)), slog.String("http", address(n.http)),
		slog.String("data", dir.Path()), slog.Bool("memory", c.Memory),
		slog.Int64("cache_bytes", c.Cache), slog.Int("groups", len(n.host.Groups())),
		slog.String("cluster", n.cluster.ID()), slog.String("version", Version))
	return nil
}

// startRoles starts what runs on top of the replicas: the placement agent, the manager and the
// coordinator.
func (n *Node) startRoles(ctx context.Context) error {
	if err := n.awaitSharing(ctx); err != nil {
		return err
	}
	n.startAgent()
	n.openNotifications()
	n.startDueTimers()
	n.startFeeds()
	// A single node leads all groups by now, so it starts here and reports what keeps it from serving.
	// In a cluster, the other nodes may take any time to come up.
	alone := n.isAlone()
	role := &managerRole{n: n}
	n.onClose(role.stop)
	if alone {
		if err := n.awaitMetadata(ctx, role.follow); err != nil {
			return err
		}
	}
	n.startJobs(&n.closers, vital("manager_role", pollEvery, role.run))
	n.startJobs(&n.closers, n.onMetadataChange("coordinator_deaths", n.noticeDeaths))
	n.onClose(n.stopCoordinator)
	if alone {
		if err := n.awaitMetadata(ctx, n.startCoordinator); err != nil {
			return err
		}
		if err := n.checkHeldWork(); err != nil && n.opts.inspect == nil {
			return err
		}
	}
	if n.opts.inspect == nil {
		n.startJobs(&n.closers, vital("coordinator_role", pollEvery, n.keepCoordinator()))
	}
	return nil
}

// Handler serves what the node's HTTP port does, also if it has none. It must not be used after Close.
func (n *Node) Handler() http.Handler { return n.routes.Handler() }

// closeHTTPInTime keeps stalled HTTP clients from delaying Close. The port closes last, so that probes get their answers.
func (n *Node) closeHTTPInTime(s *admin.Server) {
	// A handler that waits for its client may hold a session, which SQL gives 10 seconds to end.
	const patience, lastAnswers = 9 * time.Second, time.Second
	context.AfterFunc(n.closing, func() { time.AfterFunc(patience, s.Abort) })
	n.onClose(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, lastAnswers) // no request can reach the data any more
		defer cancel()
		return s.Close(ctx)
	})
}

func (n *Node) listen() error {
	for _, l := range []struct {
		address string
		dst     *net.Listener
	}{{n.opts.Config.SQL, &n.sql}, {n.opts.Config.HTTP, &n.http}, {n.opts.Config.RPC, &n.rpc}} {
		if l.address == "" {
			continue
		}
		listener, err := net.Listen("tcp", l.address)
		if err != nil {
			return err
		}
		*l.dst = listener
		n.onClose(closeListener(listener))
	}
	if dir := n.opts.Config.Socket; dir != "" {
		var err error
		if n.socket, err = listenSocket(dir, n.sql.Addr().(*net.TCPAddr).Port); err != nil {
			return err
		}
		n.onClose(closeListener(n.socket))
	}
	limitListeners(n.files.SQLSockets, &n.sql, &n.socket)
	return nil
}

func closeListener(l net.Listener) func(context.Context) error {
	return func(context.Context) error {
		if err := l.Close(); !errors.Is(err, net.ErrClosed) {
			return err
		}
		return nil
	}
}

func (n *Node) openDirectory() (*datadir.Dir, store.FS, error) {
	if n.opts.inspect != nil && !n.opts.inspectInPlace {
		return datadir.OpenInspected(n.opts.Config.Data)
	}
	if !n.opts.Config.Memory {
		dir, err := datadir.Open(n.opts.Config.Data)
		return dir, n.opts.Testing.FS, err
	}
	dir, err := datadir.OpenTemporary()
	return dir, store.MemFS(), err
}

// parks reports whether the stores block a goroutine that must not go on after OnFatal. Check does
// not want that, because its OnFatal only records a finding.
func (n *Node) parks() bool { return n.opts.inspect == nil }

// storePath is where a store lies: in the directory, or at the root of the memory
// file system.
func (n *Node) storePath(dir *datadir.Dir, name string) string {
	if n.opts.Config.Memory {
		return name
	}
	if n.opts.inspect != nil {
		return filepath.Join(n.opts.Config.Data, name)
	}
	return dir.Sub(name)
}

// serves reports whether this node can run statements.
func (n *Node) serves() bool {
	c := n.coordinator.Load()
	return c != nil && c.db.Connected()
}

// started reports whether all layers are there.
func (n *Node) started() bool {
	select {
	case <-n.ready:
		return true
	default:
		return false
	}
}

func address(l net.Listener) string {
	if l == nil {
		return ""
	}
	return l.Addr().String()
}

// SQL, HTTP and RPC return the addresses the node listens on, as HOST:PORT.
func (n *Node) SQL() string { return address(n.sql) }

// HTTP returns the address of health and metrics.
func (n *Node) HTTP() string { return address(n.http) }

// RPC returns the address for other nodes.
func (n *Node) RPC() string { return address(n.rpc) }

// ID returns the node's ID in its cluster, as the view fasti.nodes shows it.
func (n *Node) ID() int { return int(n.self.Node) }

// ClusterID returns the ID that all nodes of the cluster share.
func (n *Node) ClusterID() string { return n.cluster.ID() }

// Ready reports whether the node takes new SQL clients, as /readyz does.
func (n *Node) Ready() bool { return n.closing.Err() == nil && n.takesClients() }

// doors returns the listeners for SQL clients.
func (n *Node) doors() (all []net.Listener) {
	for _, l := range []net.Listener{n.sql, n.socket} {
		if l != nil {
			all = append(all, l)
		}
	}
	return all
}

// DSN returns a connection string for Postgres drivers.
func (n *Node) DSN() string {
	return "postgres://fasti@" + n.SQL() + "/" + session.DefaultDatabase + "?sslmode=disable"
}

// ReadyLine is what a process that serves prints, by the contract of the binary.
func (n *Node) ReadyLine() string {
	return fmt.Sprintf("fasti ready sql=%s http=%s rpc=%s node=%d cluster=%s", n.SQL(), n.HTTP(), n.RPC(), n.cluster.Node(), n.cluster.ID())
}

// DialFunc opens an in-process connection whatever the address; drivers take it
// for dialling. Such connections work also while the node is drained.
func (n *Node) DialFunc(ctx context.Context, _, _ string) (net.Conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	near, far := socket.Pipe()
	n.door.serve(client{Conn: far, isProgram: true})
	return near, nil
}

// Close lets running statements finish (until ctx ends, at most 10 s), then stops
// the layers top down.
func (n *Node) Close(ctx context.Context) error {
	n.close()
	for _, l := range n.doors() {
		_ = l.Close() // nobody new
	}
	return n.end(ctx)
}
