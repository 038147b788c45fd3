package console

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/http/admin"
	"github.com/dejaq/fasti/server/protocol/audit"
	"github.com/dejaq/fasti/server/protocol/auth"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/sql/sqlerr"
)

const (
	// maxQueryBytes bounds the body of a query, and maxRequestBytes that of every other call.
	maxQueryBytes   = 1 << 20
	maxRequestBytes = 16 << 10
	// transferTimeout bounds the upload of a request, and the download of a response.
	transferTimeout = time.Minute
	// expireEvery is how often idle and revoked logins and sessions are looked for.
	expireEvery = 10 * time.Second
)

// Database is a node that can run statements.
type Database interface {
	// Authenticate and Recheck are the methods of pgwire.Server.
	Authenticate(context.Context, pgwire.Credentials) (pgwire.Proof, error)
	Recheck(context.Context, pgwire.Credentials, pgwire.Proof) error
	// Account returns what a login needs to know about a role.
	Account(user string) auth.Account
	// Connect returns a connection on which user logs in without a password, for the client with an address.
	Connect(user string, client netip.AddrPort) (net.Conn, error)
	// ResolveDatabase is pgwire.Options.ResolveDatabase.
	ResolveDatabase(name string) string
	// Cancel cancels the running statement of a connection.
	Cancel(pid, secret uint32)
	// Role returns a role from the node's current copy of the catalog, or nil.
	Role(name string) *schema.Object
	// CatchUp returns when that copy has all changes that any node has acknowledged.
	CatchUp(context.Context) error
	// Node returns the node's ID.
	Node() int
}

// Options configures a Handler.
type Options struct {
	// Database returns nil while the node cannot run statements.
	Database func() Database
	// IsEncrypted reports whether a request came over TLS.
	IsEncrypted func(*http.Request) bool
	// Version is Fasti's version.
	Version string
	// Background runs the job that ends idle logins. It may be nil.
	Background *background.Registry
}

// Handler serves the console. It is safe for concurrent use.
type Handler struct {
	opts Options
	// running holds one element for each query that runs or whose response is being sent.
	running chan struct{}

	// mu guards logins, and the fields of login and session that say so.
	mu     sync.Mutex
	logins map[tokenHash]*login

	// ctx ends with Close.
	ctx     context.Context
	stop    context.CancelFunc
	stopJob func()
}

// New returns a Handler, which the caller must close.
func New(o Options) *Handler {
	h := &Handler{opts: o, running: make(chan struct{}, maxRunning), logins: map[tokenHash]*login{}}
	h.ctx, h.stop = context.WithCancel(context.Background())
	h.stopJob = o.Background.Start(h.ctx, background.Job{
		Name: "console_logins", Class: admission.Vital, Every: expireEvery, Run: background.Do(func(context.Context) { h.expire(time.Now()) }),
	})
	return h
}

// Close ends all logins, which cancels their queries and closes their sessions.
func (h *Handler) Close() {
	h.stop()
	h.stopJob()
}

// Register adds the routes to mux.
func (h *Handler) Register(mux *http.ServeMux) {
	mux.HandleFunc("GET /{$}", serveIndex)
	mux.HandleFunc("GET /console/{file...}", serveAsset)
	mux.Handle("POST /console/api/login", serveAPI(h.login))
	for name, serve := range map[string]func(*call, *login) error{
		"whoami": h.whoami, "logout": h.logout, "open": h.open, "close": h.close, "query": h.query, "cancel": h.cancel,
	} {
		mux.Handle("POST /console/api/"+name, serveAPI(func(c *call) error {
			l, err := h.authorize(c)
			if err != nil {
				return err
			}
			return serve(c, l)
		}))
	}
}

// call is one request to the API.
type call struct {
	w http.ResponseWriter
	r *http.Request
}

// serveAPI returns a handler that refuses requests from other web pages, and reports serve's error.
func serveAPI(serve func(*call) error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		setSecurityHeaders(w.Header(), noContentPolicy)
		w.Header().Set("Cache-Control", "no-store")
		c := &call{w, r}
		err := checkOrigin(r)
		if err == nil {
			err = serve(c)
		}
		if err != nil {
			refused := asRefusal(err)
			c.respond(refused.status, map[string]message{"error": {Severity: "ERROR", Code: refused.code, Message: refused.message}})
		}
	})
}

// credentials describes the client of a call that uses a database, or the default one if the name is empty.
func (h *Handler) credentials(c *call, db Database, user, database string) pgwire.Credentials {
	database = db.ResolveDatabase(cmp.Or(database, catalog.DefaultDatabase))
	audit.Identify(c.r.Context(), user, database)
	return pgwire.Credentials{
		User: user, Database: database, Client: admin.ClientOf(c.r), IsForwarded: admin.IsForwarded(c.r),
		Encrypted: h.opts.IsEncrypted(c.r), Certificates: admin.CertificatesOf(c.r),
	}
}

// checkOrigin refuses a request that a page of another origin has sent, or could have sent.
func checkOrigin(r *http.Request) error {
	if new(http.CrossOriginProtection).Check(r) != nil {
		return refuse(http.StatusForbidden, sqlerr.InsufficientPrivilege, "requests from other web pages are not allowed")
	}
	// An HTML form cannot send this type, even in a browser that sends no Origin.
	if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); kind != "application/json" {
		return refuse(http.StatusUnsupportedMediaType, sqlerr.ProtocolViolation, "the content type must be application/json")
	}
	return nil
}

// decode reads a body of at most limit bytes into request.
func (c *call) decode(request any, limit int64) error {
	// Deadlines fail only for a test's recorder.
	controller := http.NewResponseController(c.w)
	_ = controller.SetReadDeadline(time.Now().Add(transferTimeout))
	body, err := io.ReadAll(http.MaxBytesReader(c.w, c.r.Body, limit))
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return refuse(http.StatusRequestEntityTooLarge, sqlerr.ProgramLimitExceeded, "the request is larger than %d bytes", limit)
	}
	if err == nil {
		// The server keeps reading to notice a disconnect, so the deadline would cancel a long query.
		_ = controller.SetReadDeadline(time.Time{})
		err = json.Unmarshal(body, request)
	}
	if err != nil {
		return refuse(http.StatusBadRequest, sqlerr.ProtocolViolation, "invalid request: %v", err)
	}
	return nil
}

func (c *call) respond(status int, body any) {
	_ = http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(transferTimeout))
	c.w.Header().Set("Content-Type", "application/json")
	c.w.WriteHeader(status)
	_ = json.NewEncoder(c.w).Encode(body) // fails only if the client has gone
}

// refusal is an error with an HTTP status and an SQLSTATE. It means that no statement has run.
type refusal struct {
	status        int
	code, message string
}

func (r *refusal) Error() string { return r.message }

func refuse(status int, code, format string, args ...any) error {
	return &refusal{status, code, fmt.Sprintf(format, args...)}
}

func asRefusal(err error) *refusal {
	if r, ok := errors.AsType[*refusal](err); ok {
		return r
	}
	e, ok := errors.AsType[*sqlerr.Error](err)
	if !ok {
		return &refusal{http.StatusServiceUnavailable, sqlerr.CannotConnectNow, err.Error()}
	}
	status := http.StatusServiceUnavailable
	switch e.Code {
	case sqlerr.InvalidPassword, sqlerr.InvalidAuthorization:
		status = http.StatusUnauthorized
	case sqlerr.InsufficientPrivilege:
		status = http.StatusForbidden
	case sqlerr.InvalidCatalogName:
		status = http.StatusNotFound
	case sqlerr.TooManyConnections:
		status = http.StatusTooManyRequests
	}
	return &refusal{status, e.Code, e.Message}
}
