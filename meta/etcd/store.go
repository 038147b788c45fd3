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

	"github.com/dejaq/fasti/meta/etcd/member"
)

// Options says how to open a Store. Program and Dir are required.
type Options struct {
	// Program is etcdserver.Program.
	Program member.Program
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
	// Park is for a process that outlives the failure of the store. etcd exits or panics after some
	// errors, such as a failed write to its log. With Park, OnFatal is called instead, and the
	// goroutine concerned blocks for ever. Open and Close may then block too.
	Park bool
	// RequestTimeout bounds one request. Default 2 s.
	RequestTimeout time.Duration
	// RetryFor bounds all attempts of one operation together. Default 10 s.
	RetryFor time.Duration
	// StartTimeout bounds the wait for the first election of a store that is opened as alone, but
	// has other members. A sole member may take any time. Default 30 s.
	StartTimeout time.Duration
	// Peer shares the store with other nodes. Default: it is alone, until Share.
	Peer *Peer

	quota int64 // bytes; tests make it small
	// snapshotEagerly takes a Raft snapshot after every other entry; see Create.
	snapshotEagerly bool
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
	onFatal, once := o.OnFatal, new(sync.Once)
	o.OnFatal = func(err error) { once.Do(func() { onFatal(err) }) }
	if o.RequestTimeout == 0 {
		o.RequestTimeout = 2 * time.Second
	}
	if o.RetryFor == 0 {
		o.RetryFor = 10 * time.Second
	}
	if o.quota == 0 {
		o.quota = member.QuotaBytes
	}
	if o.StartTimeout == 0 {
		o.StartTimeout = 30 * time.Second
	}
	return nil
}

// Store is the metadata store as one node sees it: the node's own member, if it has one, and a
// client that finds a member that works.
type Store struct {
	opts Options

	// lifecycle is held while the node's own member is started, stopped or defragmented.
	lifecycle sync.Mutex
	local     atomic.Pointer[localMember] // nil while the node is only a client
	peer      atomic.Pointer[Peer]        // nil until the store is shared
	announced atomic.Bool                 // it is shared, and the others know this node's address

	route     atomic.Pointer[route]
	remotes   remotes
	suspect   chan struct{} // asks maintainRoute for a probe
	reachable atomic.Bool

	// reclaiming is held while room is made.
	reclaiming sync.Mutex
	// full is set from a transaction that hit the quota until room has been made.
	full atomic.Bool

	// claim is what this store has claimed at managerKey; nil before.
	claim atomic.Pointer[claim]

	// closing is cancelled by Close; every request ends with it.
	closing   context.Context
	beginEnd  context.CancelFunc
	closeOnce sync.Once
	wg        sync.WaitGroup // of the background goroutines
}

// Open opens the store and returns when it answers. Without a Peer it starts the only member in
// o.Dir, and creates it if need be. With a Peer it starts the member in o.Dir if there is one, and
// is a client otherwise; then it waits for a majority of the members, however long that takes.
// The caller must ensure that no other process has the directory open.
func Open(ctx context.Context, o Options) (*Store, error) {
	if err := o.ensureDefaults(); err != nil {
		return nil, err
	}
	if o.Program == nil {
		return nil, errors.New("etcd: Options.Program is nil")
	}
	s := &Store{opts: o, remotes: remotes{logger: o.Logger}, suspect: make(chan struct{}, 1)}
	s.closing, s.beginEnd = context.WithCancel(context.Background())
	open := s.openShared
	if o.Peer == nil {
		open = s.openAlone
	}
	if err := open(ctx); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	s.reachable.Store(true)
	if r := s.local.Load(); r != nil {
		s.wg.Go(func() { s.watchdog(r) })
	}
	s.wg.Go(s.watchFileSize)
	return s, nil
}

func (s *Store) openAlone(ctx context.Context) error {
	r, err := startSoleMember(ctx, &s.opts, nil)
	if err != nil {
		return err
	}
	s.local.Store(r)
	s.useEndpoint(endpoint{client: r.client}, 0)
	return nil
}

func (s *Store) openShared(ctx context.Context) error {
	p := s.opts.Peer
	s.peer.Store(p)
	s.remotes.open(p)
	if s.opts.Program.Exists(s.opts.Dir) {
		r, err := startMember(&s.opts, p, nil)
		if err != nil {
			return err
		}
		s.local.Store(r)
	}
	if err := s.awaitRoute(ctx); err != nil {
		return err
	}
	s.wg.Go(s.maintainRoute)
	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()
	// Like awaitRoute, this waits for as long as it takes: the majority may be lost again, or be slow.
	for {
		if err := s.announce(ctx); !errors.Is(err, ErrUnavailable) {
			return err
		}
	}
}

// fatal tells the owner that the process cannot go on.
func (s *Store) fatal(err error) {
	// Not waited for by Close: the callback may well call Close.
	go s.opts.OnFatal(err)
}

// Close ends all requests, stops the store and waits for its goroutines. What
// was acknowledged is on disk.
func (s *Store) Close() error {
	var err error
	s.closeOnce.Do(func() {
		s.beginEnd()
		s.lifecycle.Lock() // Share and Join end soon now
		if r := s.local.Load(); r != nil {
			err = r.close()
		}
		s.lifecycle.Unlock()
		s.wg.Wait()
		s.remotes.close()
	})
	return err
}

// request returns a context for one request: it ends with ctx, after RequestTimeout, when the
// member that takes requests is given up, or when the store closes.
func (s *Store) request(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, s.opts.RequestTimeout)
	stop := context.AfterFunc(s.route.Load().abandoned, cancel)
	return ctx, func() { stop(); cancel() }
}
