package pgwire

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/server/protocol/audit"
	"github.com/dejaq/fasti/server/protocol/auth"
	"github.com/dejaq/fasti/server/protocol/hba"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// DefaultMaxConnections is how many sessions a node has at one time at the most.
const DefaultMaxConnections = 2000

// ReservedConnections is how many of the last connection slots only superusers may take, so that
// an administrator can log in when applications have used up the others.
const ReservedConnections = 3

const usualCancelsPerSecond = 20

// Options tunes a Server. The zero value is ready to use.
type Options struct {
	// MaxConnections bounds the sessions at one time. Default DefaultMaxConnections. Connections
	// that have not logged in yet do not count; the caller bounds them by what it accepts.
	MaxConnections int
	// AuthenticationTimeout bounds everything up to the first ReadyForQuery.
	// Default 30 s.
	AuthenticationTimeout time.Duration
	// Drain is how long Close waits for running statements before it cancels
	// them. Default 10 s.
	Drain time.Duration
	// MessageMemory bounds the bytes of all messages above 1 MiB that are being received or handled,
	// including the parameters of unnamed portals. Those above 64 KiB share half as much again. Default 1 GiB.
	MessageMemory int64
	// NodeMemory, unless nil, is also charged for those messages.
	NodeMemory *op.Account
	// Admission, unless nil, gives each connection the task under which its statements are admitted.
	Admission *admission.Controller
	// MemoryWait is the longest that a message waits for that memory before it is refused. Default 20 s.
	MemoryWait time.Duration
	// Account looks up the role that a client asks for. Default: every name is a superuser
	// without a password.
	Account func(user string) auth.Account
	// ResolveDatabase returns the database that a client gets when it asks for name. Default: that one.
	ResolveDatabase func(name string) string
	// BeforeLogin, unless nil, is called before Account. An error refuses the client.
	BeforeLogin func(context.Context) error
	// Node keeps the process ids of this server apart from those of other nodes. Default 1.
	Node uint16
	// ForwardCancel, unless nil, gets the cancel requests for the process ids of other nodes.
	ForwardCancel func(ctx context.Context, pid, secret uint32)
	// DecoyKey is a secret from which the salts of missing roles are derived. It should be the
	// same on all nodes and after a restart. Default: a random one.
	DecoyKey []byte
	// TLS has the certificate for clients that ask for encryption. Default: none gets it.
	TLS *tls.Config
	// Guard makes the built-in rules ask clients that are not on this machine for TLS and a password.
	Guard bool
	// Rules, unless nil, replace the built-in rules. They need IsMember, which reports whether a user is a role or
	// belongs to it, and Authority if any of them asks for a certificate.
	Rules     *hba.File
	IsMember  func(user, role string) bool
	Authority *auth.Authority
	// Throttle limits wrong passwords. Default: one of the server's own, which delays no answer.
	Throttle *auth.Throttle
	// Logger gets one line per lost connection. Default: none.
	Logger *slog.Logger
	// Audit gets one line per failed login. Default: Logger does.
	Audit *audit.Log
}

func (o *Options) ensureDefaults() {
	if o.MaxConnections == 0 {
		o.MaxConnections = DefaultMaxConnections
	}
	if o.Account == nil {
		o.Account = func(string) auth.Account { return auth.Account{Exists: true, Superuser: true} }
	}
	if o.DecoyKey == nil {
		o.DecoyKey = []byte(rand.Text())
	}
	if o.AuthenticationTimeout == 0 {
		o.AuthenticationTimeout = 30 * time.Second
	}
	if o.Drain == 0 {
		o.Drain = 10 * time.Second
	}
	o.MessageMemory, o.MemoryWait = cmp.Or(o.MessageMemory, 1<<30), cmp.Or(o.MemoryWait, 20*time.Second)
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Audit == nil {
		o.Audit = audit.New(o.Logger)
	}
	if o.Throttle == nil {
		o.Throttle = auth.NewThrottle(0)
	}
	if o.ResolveDatabase == nil {
		o.ResolveDatabase = func(name string) string { return name }
	}
}

// Open makes the session of a new connection. status sends a ParameterStatus, and is nil
// for a session without a client. An error refuses the connection; it is sent as FATAL.
type Open func(ctx context.Context, s Startup, status func(name, value string)) (Handler, error)

// Server serves connections and owns their goroutines.
type Server struct {
	open     Open
	opts     Options
	registry registry
	// usualCancels allows the cancel requests that are no sign of overload. A flood of them is one even if no statement
	// is queued here, because in a cluster most of a statement's time is spent waiting for other nodes.
	usualCancels *rate.Limiter
	// passwords serves Authenticate.
	passwords auth.Cache

	mediumMessages, largeMessages *pool

	ctx      context.Context
	stop     context.CancelCauseFunc
	conns    sync.WaitGroup
	sessions atomic.Int64
	closing  atomic.Bool
	// takingClients ends when Close begins.
	takingClients context.Context
	stopTaking    context.CancelFunc
	// accepting orders ServeAuthenticated before or after the start of Close.
	accepting sync.Mutex
}

// NewServer returns a server that asks open for a session per connection.
func NewServer(open Open, o Options) *Server {
	o.ensureDefaults()
	s := &Server{open: open, opts: o, registry: registry{node: o.Node, conns: map[uint32]*conn{}}}
	s.mediumMessages, s.largeMessages = newPool(o.NodeMemory, o.MessageMemory/2), newPool(o.NodeMemory, o.MessageMemory)
	s.usualCancels = rate.NewLimiter(usualCancelsPerSecond, usualCancelsPerSecond)
	s.ctx, s.stop = context.WithCancelCause(context.Background())
	s.takingClients, s.stopTaking = context.WithCancel(context.Background())
	return s
}

// Cancel cancels the running statement of one of this server's connections, if the secret is right.
func (s *Server) Cancel(pid, secret uint32) {
	if s.registry.cancel(pid, secret) && !s.usualCancels.Allow() {
		s.opts.Admission.NoteAbandoned()
	}
}

// routeCancel delivers a client's cancel request. It waits for the other node, because a client
// takes the end of the connection as the sign that it can safely send its next statement.
func (s *Server) routeCancel(pid, secret uint32) {
	if s.opts.ForwardCancel != nil && NodeOfPID(pid) != max(s.opts.Node, 1) {
		s.opts.ForwardCancel(s.ctx, pid, secret)
	} else {
		s.Cancel(pid, secret)
	}
}

// Sessions returns how many connections are past start-up.
func (s *Server) Sessions() int { return int(s.sessions.Load()) }

// takeSlot counts a new session, or returns 53300 (too_many_connections).
func (s *Server) takeSlot(superuser bool) error {
	for {
		used := s.sessions.Load()
		switch free := s.opts.MaxConnections - int(used); {
		case free <= 0:
			return fatal(sqlerr.TooManyConnections, "sorry, too many clients already")
		case free <= ReservedConnections && !superuser:
			return fatal(sqlerr.TooManyConnections, "remaining connection slots are reserved for non-replication superuser connections")
		case s.sessions.CompareAndSwap(used, used+1):
			return nil
		}
	}
}

// ServeConn serves one connection, an in-process pipe too, in a goroutine of its
// own. It takes ownership of c.
func (s *Server) ServeConn(c net.Conn) { s.conns.Go(newConn(s, c).serve) }

// Close takes no more connections, tells idle sessions that the server goes down, lets
// busy ones finish their statement for Options.Drain (or until ctx ends), then
// cancels them, and returns when every connection's goroutine has ended.
func (s *Server) Close(ctx context.Context) {
	s.accepting.Lock()
	s.closing.Store(true)
	s.accepting.Unlock()
	s.stopTaking()
	for _, c := range s.registry.all() {
		c.drain()
	}
	done := make(chan struct{})
	go func() {
		s.conns.Wait()
		close(done)
	}()
	drained, stop := context.WithTimeout(ctx, s.opts.Drain)
	defer stop()
	select {
	case <-done:
	case <-drained.Done():
	}
	for _, c := range s.registry.all() {
		c.signal(true)
	}
	s.stop(errShutdown())
	select {
	case <-done:
	case <-time.After(time.Second): // a client that does not read
		for _, c := range s.registry.all() {
			_ = c.net.Close()
		}
		<-done
	}
}

func errCanceled() *sqlerr.Error {
	return sqlerr.New(sqlerr.QueryCanceled, "canceling statement due to user request")
}

func errShutdown() *sqlerr.Error {
	return fatal(sqlerr.AdminShutdown, "terminating connection due to administrator command")
}
