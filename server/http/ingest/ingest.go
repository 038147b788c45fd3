package ingest

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/server/http/ingest/load"
	"github.com/dejaq/fasti/server/prom/store"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/protocol/point"
)

const (
	// maxSessions bounds the requests that are being decoded or written. Further requests wait.
	maxSessions = 16
	// requestTimeout bounds a request, including its upload.
	requestTimeout = 2 * time.Minute
)

// Database is a node that can run statements.
type Database interface {
	load.Database
	// Samples returns the storage of the routes under /prometheus.
	Samples() *store.Store
	// Authenticate is pgwire.Server.Authenticate.
	Authenticate(context.Context, pgwire.Credentials) (pgwire.Proof, error)
}

// Options configures a Handler. All fields but Level, Promoted and PromQL are required.
type Options struct {
	// Database returns nil while the node cannot run statements.
	Database func() Database
	// IsReady reports whether the node takes new sessions. A drained node does not, for example.
	IsReady func() bool
	// Clock gives the time of a point that has none.
	Clock func() time.Time
	// Strict refuses the requests that name an unknown database or retention policy.
	Strict bool
	// MaxMemory bounds the bodies and the decoded points of all write requests together. The read
	// requests have a budget of the same size.
	MaxMemory int64
	// NodeMemory returns the account that is also charged for all requests, or nil.
	NodeMemory func() *op.Account
	// Level returns the level of the cluster. It is asked only while there is a Database. Default: the highest.
	Level func() uint32
	// Promoted is sample.Batch.Promoted.
	Promoted []string
	// PromQL answers the read requests.
	PromQL QueryAPI
	// IsEncrypted reports whether a request came over TLS.
	IsEncrypted func(*http.Request) bool
	Metrics     prometheus.Registerer
	Logger      *slog.Logger
}

// Handler serves the routes. It is safe for concurrent use.
type Handler struct {
	opts Options
	// sessions holds one element for each request that is being decoded or written.
	sessions chan struct{}
	writers  *load.Writers
	// memory is the number of bytes that all requests have reserved.
	memory atomic.Int64
	// queries and queryMemory are the same for read requests, which must not crowd out writes.
	queries     chan struct{}
	queryMemory atomic.Int64
	// buffers has the *buffers of finished requests, until the next garbage collections.
	buffers sync.Pool

	requests, points, discarded *prometheus.CounterVec
	// lastWarning is the Unix time of the last log line about a failed request.
	lastWarning atomic.Int64
	fallbacks   prometheus.Counter
	// lastDiscard and lastCollision are the minutes, in Unix time, of the last log lines about those.
	lastDiscard, lastCollision atomic.Int64
	collisions                 prometheus.Counter
}

// New returns a Handler and registers its metrics.
func New(o Options) *Handler {
	h := &Handler{
		opts: o, writers: load.NewWriters(o.MaxMemory), sessions: make(chan struct{}, maxSessions), queries: make(chan struct{}, maxQueries),
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "fasti_ingest_requests_total", Help: "Write requests on the HTTP port, by status code.",
		}, []string{"code"}),
		points: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "fasti_ingest_points_total", Help: "Points of write requests that were stored or rejected.",
		}, []string{"result"}),
		discarded: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "fasti_ingest_discarded_total", Help: "Parts of write requests that were not stored, and did not make them fail.",
		}, []string{"part"}),
		collisions: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "fasti_ingest_collisions_total", Help: "OTLP samples whose series another sender is writing too.",
		}),
		fallbacks: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "fasti_ingest_fallbacks_total", Help: "Write requests that name an unknown database or retention policy.",
		}),
	}
	for part := range len(point.Discarded{}) {
		h.discarded.WithLabelValues(point.Part(part).String()) // an alert needs to see the first increase
	}
	o.Metrics.MustRegister(h.requests, h.points, h.discarded, h.fallbacks, h.collisions, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "fasti_series_index_bytes", Help: "Memory of the index in which PromQL finds the series of a time range.",
	}, func() float64 {
		if db := o.Database(); db != nil && db.Samples() != nil {
			return float64(db.Samples().IndexBytes())
		}
		return 0
	}))
	return h
}

// Register adds the routes to mux.
func (h *Handler) Register(mux *http.ServeMux) {
	mux.HandleFunc("POST /write", h.route(lineProtocol))
	mux.HandleFunc("POST /api/v2/write", h.route(lineProtocol))
	mux.HandleFunc("POST /api/v3/write_lp", h.route(lineProtocol3))
	mux.HandleFunc("POST /api/v1/write", h.route(remoteWrite))
	mux.HandleFunc("POST /prometheus/api/v1/write", h.observe(h.serveRemoteWrite))
	mux.HandleFunc("POST /prometheus/api/v1/otlp/v1/metrics", h.observe(h.serveOTLP))
	query := compressed(h.serveQuery)
	mux.Handle("GET /prometheus/api/v1/{route...}", query)
	mux.Handle("POST /prometheus/api/v1/{route...}", query)
	mux.HandleFunc("GET /prometheus/-/ready", h.ready)
	mux.HandleFunc("GET /prometheus/-/healthy", healthy)
	mux.HandleFunc("GET /ping", h.ping)
	mux.HandleFunc("GET /health", h.health)
}

func (h *Handler) route(p protocol) http.HandlerFunc {
	return h.observe(func(ctx context.Context, w http.ResponseWriter, r *http.Request) (int, error) {
		err := h.write(ctx, p, w, r)
		return respond(w, err), err
	})
}

// observe bounds the time of a write route, counts the status that it has sent, and logs its error.
func (h *Handler) observe(serve func(context.Context, http.ResponseWriter, *http.Request) (int, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		deadline := time.Now().Add(requestTimeout)
		// Go cancels a request whose sender hangs up, as small devices do right after the body.
		ctx, cancel := context.WithDeadline(context.WithoutCancel(r.Context()), deadline)
		defer cancel()
		_ = http.NewResponseController(w).SetReadDeadline(deadline) // fails only for a test's recorder
		status, err := serve(ctx, w, r)
		h.requests.WithLabelValues(strconv.Itoa(status)).Inc()
		// A misconfigured sender fails with every request, so at most one a second is logged.
		if now := time.Now().Unix(); err != nil && h.lastWarning.Swap(now) != now {
			h.opts.Logger.Warn("failed to store points", slog.String("client", r.RemoteAddr), slog.Int("status", status), slog.Any("error", err))
		}
	}
}

// databaseForWrite returns the node, unless a write request must be refused before its login.
func (h *Handler) databaseForWrite(r *http.Request) (Database, error) {
	if isFromBrowser(r) {
		return nil, refuse(http.StatusForbidden, "requests from web pages are not allowed")
	}
	if db := h.opts.Database(); db != nil {
		return db, nil
	}
	return nil, errNotReady()
}

// write stores the points of a request, and returns when they are durable.
func (h *Handler) write(ctx context.Context, p protocol, w http.ResponseWriter, r *http.Request) error {
	db, err := h.databaseForWrite(r)
	if err != nil {
		return err
	}
	name, _ := destination(r)
	database, namespace, err := load.Locate(ctx, db, name)
	if err != nil {
		return err
	}
	a, err := h.authenticate(ctx, db, r, database)
	if err != nil {
		return err
	}
	format, err := p(r)
	if err != nil {
		return err
	}
	return h.withBody(ctx, r, format.encoding, func(buf *buffers, memory *reservation) error {
		buf.batch.Reserve = memory.grow
		if err := format.decode(&buf.batch, buf.body, h.opts.Clock()); errors.Is(err, point.ErrMalformed) {
			return refuse(http.StatusBadRequest, "%v", err)
		} else if err != nil {
			return err
		}
		return h.writePoints(ctx, a, namespace, w, r, buf, format.isAtomic)
	})
}

// withBody reads the body of a write request, waits for its turn, and calls use.
func (h *Handler) withBody(ctx context.Context, r *http.Request, encoding string, use func(*buffers, *reservation) error) (err error) {
	memory := reservation{total: &h.memory, limit: h.opts.MaxMemory, node: h.opts.NodeMemory(), advice: "send smaller batches"}
	defer memory.release()
	buf, ok := h.buffers.Get().(*buffers)
	if !ok {
		buf = new(buffers)
	}
	defer func() {
		if memory.bytes <= maxPooledBytes {
			buf.batch.Reset()
			buf.samples.Reset()
			h.buffers.Put(buf)
		}
	}()
	// The body is read first, so that slow senders do not hold the sessions.
	if buf.body, err = readBody(r, encoding, buf.body[:0], &memory); err != nil {
		return err
	}
	select {
	case h.sessions <- struct{}{}:
		defer func() { <-h.sessions }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	return use(buf, &memory)
}

// writePoints stores a batch, and returns a refusal if any of its points were rejected.
func (h *Handler) writePoints(ctx context.Context, a attempt, namespace string, w http.ResponseWriter, r *http.Request, buf *buffers, isAtomic bool) error {
	batch := &buf.batch
	result, err := h.store(ctx, a, namespace, r, batch, isAtomic)
	if err != nil {
		return a.refusePermanent(ctx, err)
	}
	h.reportDiscarded(w, r, &batch.Discarded)
	h.points.WithLabelValues("stored").Add(float64(result.Stored))
	h.points.WithLabelValues("rejected").Add(float64(batch.Rejected))
	switch reasons := strings.Join(batch.Reasons, "; "); {
	case batch.Rejected == 0:
		return nil
	case result.Stored == 0 && result.Denied == batch.Rejected:
		return refuse(http.StatusForbidden, "%s", reasons)
	case isAtomic:
		err = refuse(http.StatusBadRequest, "nothing is stored: %s", reasons)
	default:
		// Telegraf looks for the words "partial write", and then does not send the request again.
		err = refuse(http.StatusBadRequest, "partial write: %s stored=%d dropped=%d", reasons, result.Stored, batch.Rejected)
	}
	if len(batch.RejectedLines) > 0 {
		return withLines(err, batch.RejectedLines, buf.body, isAtomic)
	}
	return err
}

// store writes a batch to the database that its request names.
func (h *Handler) store(ctx context.Context, a attempt, namespace string, r *http.Request, batch *point.Batch, isAtomic bool) (load.Result, error) {
	name, policy := destination(r)
	isUnknownPolicy := policy != "" && policy != "autogen" && policy != "default"
	if isUnknownPolicy && h.opts.Strict {
		return load.Result{}, refuse(http.StatusNotFound, "retention policy not found: %.100q", policy)
	}
	if !isUnknownPolicy {
		policy = ""
	}
	if !utf8.ValidString(name+policy) || strings.ContainsRune(name+policy, 0) || len(name+policy) > 512 {
		return load.Result{}, refuse(http.StatusBadRequest, "invalid name of a database or a retention policy")
	}
	write := h.writers.Write
	if isAtomic {
		write = h.writers.WriteAll
	}
	result, err := write(ctx, a.db, a.login, load.Namespace{Name: namespace, Origin: name, Policy: policy, MustExist: h.opts.Strict}, batch)
	if errors.Is(err, load.ErrUnknownNamespace) {
		return result, refuse(http.StatusNotFound, "database not found: %.100q", name)
	}
	if err == nil && (isUnknownPolicy || result.IgnoredNamespace) {
		h.fallbacks.Inc()
	}
	return result, err
}
