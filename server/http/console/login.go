package console

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/http/admin"
	"github.com/dejaq/fasti/server/protocol/audit"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/sql/sqlerr"
)

const (
	// maxLogins bounds the logins of a node. A role that has maxLoginsPerRole loses its least
	// recently used one instead, so that one role cannot lock out the others.
	maxLogins        = 1024
	maxLoginsPerRole = 64
	// loginIdleTimeout ends a login that has made no request.
	loginIdleTimeout = 8 * time.Hour
)

// tokenHash is the key of a login. The time of a map lookup says nothing about the token itself.
type tokenHash [sha256.Size]byte

// login is a browser tab that has authenticated as a role. It does not keep the password.
type login struct {
	key tokenHash
	// role is the role as it was at the login.
	role *schema.Object
	// client and proof are the conditions under which the login was accepted.
	client pgwire.Credentials
	proof  pgwire.Proof
	// running holds one element for each of the login's running queries.
	running chan struct{}
	// connecting holds one element while the login opens a connection. borrowed counts its connections that
	// end with their query, and returned signals each such end.
	connecting, returned chan struct{}
	borrowed             atomic.Int32
	// ctx ends with the login. That cancels its queries and closes its sessions.
	ctx context.Context
	end context.CancelFunc

	// Handler.mu guards the remaining fields.
	lastUsed time.Time
	sessions map[string]*session
	// queries has the functions that cancel the running queries, by the ID that the page has chosen.
	queries map[string]context.CancelFunc
}

// identity is the response to login and whoami.
type identity struct {
	Token     string `json:"token,omitempty"`
	User      string `json:"user"`
	Superuser bool   `json:"superuser"`
	Node      int    `json:"node"`
	Version   string `json:"version"`
}

func errLoggedOut() error {
	return refuse(http.StatusUnauthorized, sqlerr.InvalidAuthorization, "the login has ended; log in again")
}

func (h *Handler) database() (Database, error) {
	if db := h.opts.Database(); db != nil {
		return db, nil
	}
	return nil, refuse(http.StatusServiceUnavailable, sqlerr.CannotConnectNow, "this node cannot run statements at the moment")
}

func (h *Handler) login(c *call) error {
	var request struct{ User, Password, Database string }
	if err := c.decode(&request, maxRequestBytes); err != nil {
		return err
	}
	db, err := h.database()
	if err != nil {
		return err
	}
	ctx := c.r.Context()
	if err := db.CatchUp(ctx); err != nil {
		return err
	}
	// The role is read before the password is checked. If the password changes in between, the login
	// is tied to the old one and ends at once.
	role := db.Role(request.User)
	credentials := h.credentials(c, db, request.User, request.Database)
	withPassword := credentials
	withPassword.Password = request.Password
	proof, err := db.Authenticate(ctx, withPassword)
	if err != nil {
		return err
	}
	if role == nil {
		return errLoggedOut()
	}
	token := rand.Text()
	l := &login{
		key: sha256.Sum256([]byte(token)), role: role, client: credentials, proof: proof, connecting: make(chan struct{}, 1), returned: make(chan struct{}, 1),
		running: make(chan struct{}, maxRunningPerLogin), sessions: map[string]*session{}, queries: map[string]context.CancelFunc{},
	}
	if err := l.checkHost(c.r); err != nil {
		return err
	}
	// Opening a session checks the rest: the LOGIN attribute, the CONNECT privilege and the connection limit.
	conn, err := connect(ctx, db, credentials, nil)
	if err != nil {
		return err
	}
	conn.close()
	if err := h.addLogin(l); err != nil {
		return err
	}
	response := h.identify(db, l)
	response.Token = token
	c.respond(http.StatusOK, response)
	return nil
}

func (h *Handler) addLogin(l *login) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	var oldest *login
	count := 0
	for _, other := range h.logins {
		if other.role.ID == l.role.ID {
			count++
			if oldest == nil || other.lastUsed.Before(oldest.lastUsed) {
				oldest = other
			}
		}
	}
	if count >= maxLoginsPerRole || count > 0 && len(h.logins) >= maxLogins {
		h.endLoginLocked(oldest)
	}
	if len(h.logins) >= maxLogins {
		return refuse(http.StatusTooManyRequests, sqlerr.TooManyConnections, "this node has too many console logins")
	}
	l.ctx, l.end = context.WithCancel(h.ctx)
	l.lastUsed = time.Now()
	h.logins[l.key] = l
	return nil
}

func (h *Handler) endLoginLocked(l *login) {
	delete(h.logins, l.key)
	l.end()
}

// checkHost protects a login without a password against DNS rebinding.
func (l *login) checkHost(r *http.Request) error {
	if l.proof != pgwire.NoProof || admin.IsOwnHost(r.Host) {
		return nil
	}
	return refuse(http.StatusForbidden, sqlerr.InsufficientPrivilege,
		"a role without a password must open the console at localhost or an IP address, not at %.100q", r.Host)
}

// isCurrent reports whether the role could still log in with the same password. A role that was
// dropped and created again has another ID.
func (l *login) isCurrent(db Database) bool {
	now := db.Role(l.role.Name)
	return now != nil && now.ID == l.role.ID && now.Role.Login && now.Role.Password == l.role.Role.Password && !db.Account(now.Name).Expired
}

// authorize returns the login whose token a call has.
func (h *Handler) authorize(c *call) (*login, error) {
	token, isBearer := strings.CutPrefix(c.r.Header.Get("Authorization"), "Bearer ")
	h.mu.Lock()
	l := h.logins[sha256.Sum256([]byte(token))]
	h.mu.Unlock()
	if l != nil {
		audit.Identify(c.r.Context(), l.role.Name, l.client.Database)
	}
	// The rules for logins depend on the client's address and on TLS. A token must not carry what
	// they have allowed to a connection for which they are stricter.
	if !isBearer || l == nil || !l.client.IsForwarded && admin.IsForwarded(c.r) ||
		l.client.Client.Addr().IsLoopback() && !admin.ClientOf(c.r).Addr().IsLoopback() || l.client.Encrypted && !h.opts.IsEncrypted(c.r) {
		return nil, errLoggedOut()
	}
	if err := l.checkHost(c.r); err != nil {
		return nil, err
	}
	h.mu.Lock()
	l.lastUsed = time.Now()
	h.mu.Unlock()
	return l, nil
}

// databaseFor returns the database after checking that no node has revoked the login, and that the
// rules would accept it from the client of this call. Calls that only end something skip these checks, so
// that they work while the cluster has no majority.
func (h *Handler) databaseFor(ctx context.Context, c *call, l *login) (Database, error) {
	db, err := h.database()
	if err != nil {
		return nil, err
	}
	if err := db.CatchUp(ctx); err != nil {
		return nil, err
	}
	if !l.isCurrent(db) {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.endLoginLocked(l)
		return nil, errLoggedOut()
	}
	if db.Recheck(ctx, h.credentials(c, db, l.role.Name, l.client.Database), l.proof) != nil {
		return nil, errLoggedOut()
	}
	return db, nil
}

// admit returns the client of a call, if the rules let it use a database. A refusal does not end the login,
// which may be good for other databases.
func (h *Handler) admit(c *call, db Database, l *login, database string) (pgwire.Credentials, error) {
	client := h.credentials(c, db, l.role.Name, database)
	if err := db.Recheck(c.r.Context(), client, l.proof); err != nil {
		refused := asRefusal(err)
		refused.status = http.StatusForbidden
		return client, refused
	}
	return client, nil
}

func (h *Handler) identify(db Database, l *login) identity {
	return identity{User: l.role.Name, Superuser: db.Account(l.role.Name).Superuser, Node: db.Node(), Version: h.opts.Version}
}

func (h *Handler) whoami(c *call, l *login) error {
	db, err := h.databaseFor(c.r.Context(), c, l)
	if err != nil {
		return err
	}
	c.respond(http.StatusOK, h.identify(db, l))
	return nil
}

func (h *Handler) logout(c *call, l *login) error {
	h.mu.Lock()
	h.endLoginLocked(l)
	h.mu.Unlock()
	c.respond(http.StatusOK, struct{}{})
	return nil
}

// expire ends the logins and the sessions that are idle or revoked.
func (h *Handler) expire(now time.Time) {
	db := h.opts.Database()
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, l := range h.logins {
		isRefused := func(client pgwire.Credentials) bool { return db != nil && db.Recheck(h.ctx, client, l.proof) != nil }
		if len(l.running) == 0 && now.Sub(l.lastUsed) > loginIdleTimeout || db != nil && !l.isCurrent(db) || isRefused(l.client) {
			h.endLoginLocked(l)
			continue
		}
		for _, s := range l.sessions {
			if !s.busy && now.After(s.idleUntil) || isRefused(s.client) {
				l.endSessionLocked(s)
			}
		}
	}
}
