package console

import (
	"context"
	"crypto/rand"
	"net/http"
	"time"

	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/sql/sqlerr"
)

const (
	// maxSessions bounds the editor sessions of a node, and maxSessionsPerLogin those of a login.
	maxSessions         = 128
	maxSessionsPerLogin = 8
	// sessionIdleTimeout closes an unused session. In a transaction the timeout is shorter, because
	// a closed browser tab would otherwise keep its locks.
	sessionIdleTimeout     = 15 * time.Minute
	transactionIdleTimeout = 5 * time.Minute
)

// session is an SQL connection that outlives a request.
type session struct {
	id string
	// client has opened it.
	client pgwire.Credentials
	// conn belongs to the request that has set busy.
	conn *connection
	// end cancels the running statement and closes the connection, which rolls back its transaction.
	end context.CancelFunc

	// Handler.mu guards the remaining fields.
	busy, inTransaction bool
	idleUntil           time.Time
}

func errSessionGone() error {
	return refuse(http.StatusGone, sqlerr.ConnectionFailure,
		"the session was closed, and its settings and its open transaction are lost; the statement did not run")
}

func (h *Handler) open(c *call, l *login) error {
	var request struct{ Database string }
	if c.r.ContentLength != 0 { // the body is optional
		if err := c.decode(&request, maxRequestBytes); err != nil {
			return err
		}
	}
	db, err := h.databaseFor(c.r.Context(), c, l)
	if err != nil {
		return err
	}
	client, err := h.admit(c, db, l, request.Database)
	if err != nil {
		return err
	}
	ctx, end := context.WithCancel(l.ctx)
	s := &session{id: rand.Text(), client: client, end: end, busy: true}
	// The session is counted before it connects, so that concurrent calls cannot exceed the limits.
	if err := h.addSession(l, s); err != nil {
		end()
		return err
	}
	err = l.takeTurn(c.r.Context(), func() (err error) {
		s.conn, err = connect(ctx, db, client, nil)
		return err
	})
	h.releaseSession(l, s)
	if err != nil {
		return err
	}
	c.respond(http.StatusOK, map[string]string{"session": s.id})
	return nil
}

// addSession counts a new session. At a limit it closes the login's longest idle session that has no
// open transaction, because a page that is reloaded leaves its sessions behind.
func (h *Handler) addSession(l *login, s *session) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	total := 0
	for _, other := range h.logins {
		total += len(other.sessions)
	}
	if total >= maxSessions || len(l.sessions) >= maxSessionsPerLogin {
		var oldest *session
		for _, other := range l.sessions {
			if !other.busy && !other.inTransaction && (oldest == nil || other.idleUntil.Before(oldest.idleUntil)) {
				oldest = other
			}
		}
		if oldest == nil {
			return refuse(http.StatusTooManyRequests, sqlerr.TooManyConnections, "too many console sessions are open")
		}
		l.endSessionLocked(oldest)
	}
	l.sessions[s.id] = s
	return nil
}

func (l *login) endSessionLocked(s *session) {
	delete(l.sessions, s.id)
	s.end()
}

// acquireSession reserves a session for one query. The caller must call releaseSession.
func (h *Handler) acquireSession(l *login, id string) (*session, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := l.sessions[id]
	switch {
	case s == nil:
		return nil, errSessionGone()
	case s.busy:
		return nil, refuse(http.StatusConflict, sqlerr.ObjectInUse, "the session is running another statement")
	}
	s.busy = true
	return s, nil
}

func (h *Handler) releaseSession(l *login, s *session) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if s.conn == nil || s.conn.broken {
		l.endSessionLocked(s)
		return
	}
	s.busy, s.inTransaction = false, s.conn.status != statusIdle
	s.idleUntil = time.Now().Add(sessionIdleTimeout)
	if s.inTransaction {
		s.idleUntil = time.Now().Add(transactionIdleTimeout)
	}
}

func (h *Handler) close(c *call, l *login) error {
	var request struct{ Session string }
	if err := c.decode(&request, maxRequestBytes); err != nil {
		return err
	}
	h.mu.Lock()
	if s := l.sessions[request.Session]; s != nil {
		l.endSessionLocked(s)
	}
	h.mu.Unlock()
	c.respond(http.StatusOK, struct{}{})
	return nil
}
