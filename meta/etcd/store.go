package etcd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3client"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/wal"
)

// Options says how to open a Store. Dir is required.
type Options struct {
	// Dir is the store's own directory; it is created with mode 0700.
	Dir string
	// NodeName is the stable and unique name of the node in the store's
	// membership, of letters, digits, "-" and "_". Default "node". It must not
	// change over the life of Dir.
	NodeName string
	// Logger gets what etcd logs at warn and above. Default: nothing is logged.
	Logger *slog.Logger
	// NoSync leaves out fsync: for nodes that keep nothing and for tests.
	NoSync bool
	// OnFatal is called at most once, from its own goroutine, when the store
	// has stopped by itself or a mirror has met a value it cannot read. The
	// process cannot go on then. Default: ignored.
	OnFatal func(error)
	// RequestTimeout bounds one request. Default 2 s.
	RequestTimeout time.Duration
	// RetryFor bounds all attempts of one operation together. Default 10 s.
	RetryFor time.Duration
	// StartTimeout bounds the wait for the first election of a store that is alone.
	// Default 30 s.
	StartTimeout time.Duration
	// Peer shares the store with other nodes. Default: it is alone, until Share.
	Peer *Peer

	quota int64 // bytes; tests make it small
}

func (o *Options) ensureDefaults() error {
	if o.Dir == "" {
		return errors.New("etcd: Options.Dir is empty")
	}
	if o.NodeName == "" {
		o.NodeName = "node"
	}
	// The name is part of "name=url,name=url".
	if strings.ContainsAny(o.NodeName, "=, \t\n") {
		return fmt.Errorf("etcd: node name %q has a character that may not be in it", o.NodeName)
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.OnFatal == nil {
		o.OnFatal = func(error) {}
	}
	if o.RequestTimeout == 0 {
		o.RequestTimeout = 2 * time.Second
	}
	if o.RetryFor == 0 {
		o.RetryFor = 10 * time.Second
	}
	if o.quota == 0 {
		o.quota = quotaBytes
	}
	if o.StartTimeout == 0 {
		o.StartTimeout = 30 * time.Second
	}
	return nil
}

// Store is the embedded metadata store and its client.
type Store struct {
	opts Options
	now  atomic.Pointer[running] // replaced by Share
	// reclaiming is held while room is made.
	reclaiming sync.Mutex
	// full is set from a transaction that hit the quota until room has been made.
	full atomic.Bool
	// sharing is held by Share, and guards opts.Peer.
	sharing sync.Mutex

	// claim is what this store has claimed at managerKey; nil before.
	claim atomic.Pointer[claim]

	// closing is cancelled by Close; every request ends with it.
	closing   context.Context
	beginEnd  context.CancelFunc
	closeOnce sync.Once
	fatalOnce sync.Once
	wg        sync.WaitGroup // watchdog and fatal callback
}

// running is one life of the server, and its client.
type running struct {
	server  *embed.Etcd
	client  *clientv3.Client
	retired atomic.Bool // it has been asked to end
	once    sync.Once
}

// close ends it, once.
func (r *running) close() (err error) {
	r.once.Do(func() {
		err = r.client.Close()
		if errors.Is(err, context.Canceled) {
			err = nil // the in-process client reports its own end
		}
		r.server.Close()
	})
	return err
}

// Open starts the store in o.Dir and returns when it answers: with a Peer that is when a
// majority of the members is there, however long it takes them. One process at a time may have
// the directory open: the caller guards that.
func Open(ctx context.Context, o Options) (*Store, error) {
	if err := o.ensureDefaults(); err != nil {
		return nil, err
	}
	r, err := start(ctx, &o)
	if err != nil {
		return nil, err
	}
	s := &Store{opts: o}
	s.now.Store(r)
	s.closing, s.beginEnd = context.WithCancel(context.Background())
	s.wg.Go(func() { s.watchdog(r) })
	s.wg.Go(s.watchFileSize)
	if o.Peer != nil {
		if err := s.announce(ctx); err != nil {
			return nil, errors.Join(err, s.Close())
		}
	}
	return s, nil
}

// HasStore reports whether dir holds a store. Open creates an empty one where there is none.
func HasStore(dir string) bool { return wal.Exist(datadir.ToWALDir(dir)) }

// start starts the server and waits until it answers.
func start(ctx context.Context, o *Options) (*running, error) {
	server, err := embed.StartEtcd(config(o))
	if err != nil {
		return nil, fmt.Errorf("etcd: start in %s: %w", o.Dir, err)
	}
	r := &running{server: server}
	timeout := time.NewTimer(o.StartTimeout)
	defer timeout.Stop()
	if o.Peer != nil {
		o.Peer.serve(r, server.GetLogger())
		timeout.Stop()
	}
	select {
	case <-server.Server.ReadyNotify():
		r.client = v3client.New(server.Server)
		return r, nil
	case <-server.Server.StopNotify():
		err = errors.New("it stopped while it started")
	case <-timeout.C:
		err = fmt.Errorf("it was not ready within %v", o.StartTimeout)
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	server.Close()
	return nil, fmt.Errorf("etcd: the store in %s: %w", o.Dir, err)
}

// watchdog reports when the server stops without having been asked to.
func (s *Store) watchdog(r *running) {
	select {
	case <-s.closing.Done():
	case <-r.server.Server.StopNotify():
		if s.closing.Err() == nil && !r.retired.Load() {
			s.fatal(errors.New("etcd: the metadata store has stopped by itself"))
		}
	}
}

// fatal tells the owner that the process cannot go on.
func (s *Store) fatal(err error) {
	s.fatalOnce.Do(func() {
		// Not waited for by Close: the callback may well call Close.
		go s.opts.OnFatal(err)
	})
}

// Close ends all requests, stops the store and waits for its goroutines. What
// was acknowledged is on disk.
func (s *Store) Close() error {
	var err error
	s.closeOnce.Do(func() {
		s.beginEnd()
		s.sharing.Lock() // Share ends soon now
		defer s.sharing.Unlock()
		err = s.now.Load().close()
		s.wg.Wait()
	})
	return err
}

// request returns a context for one request: it ends with ctx, after
// RequestTimeout, or when the store closes.
func (s *Store) request(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, s.opts.RequestTimeout)
	stop := context.AfterFunc(s.closing, cancel)
	return ctx, func() { stop(); cancel() }
}
