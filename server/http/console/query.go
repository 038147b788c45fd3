package console

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"strings"
	"time"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/sql/sqlerr"
)

const (
	// defaultMaxRows and highestMaxRows bound the rows of each result.
	defaultMaxRows = 10_000
	highestMaxRows = 100_000
	// maxRunning bounds the running queries of a node, and thereby the memory of their responses.
	// maxRunningPerLogin bounds those of one login. Further queries wait for queueTimeout.
	maxRunning         = 32
	maxRunningPerLogin = 8
	queueTimeout       = 30 * time.Second
)

type queryRequest struct {
	// SQL is a script, or one statement if there are Params.
	SQL string
	// Params are the values of $1, $2 and so on as text. A nil element is NULL.
	Params []*string
	// Session is the ID of an editor session, or empty for a new connection.
	Session string
	// Database is the database of a new connection, or empty for the default one.
	Database string
	// CatalogPath gives a new connection pg_catalog as its search path. Otherwise the owner of a
	// database could have a page call the owner's functions with the privileges of a visitor.
	CatalogPath bool
	// ID names the query for cancel.
	ID      string
	MaxRows int
}

func (q *queryRequest) validate() error {
	switch {
	case strings.ContainsRune(q.SQL, 0):
		return refuse(http.StatusBadRequest, sqlerr.CharacterNotInRepertoire, "the SQL text contains a zero byte")
	case q.Session != "" && (q.Database != "" || q.CatalogPath):
		return refuse(http.StatusBadRequest, sqlerr.InvalidParameterValue, "database and catalogPath apply only to a query without a session")
	case q.MaxRows < 0 || q.MaxRows > highestMaxRows:
		return refuse(http.StatusBadRequest, sqlerr.InvalidParameterValue, "maxRows must be between 1 and %d", highestMaxRows)
	case len(q.Params) > math.MaxUint16:
		return refuse(http.StatusBadRequest, sqlerr.ProgramLimitExceeded, "a statement can have at most %d parameters", math.MaxUint16)
	}
	return nil
}

func (h *Handler) query(c *call, l *login) error {
	var request queryRequest
	if err := c.decode(&request, maxQueryBytes); err != nil {
		return err
	}
	if err := request.validate(); err != nil {
		return err
	}
	request.MaxRows = cmp.Or(request.MaxRows, defaultMaxRows)

	// The query is cancelled by a cancel call, by a disconnect, and by the end of the login.
	ctx, cancel := context.WithCancel(c.r.Context())
	defer cancel()
	defer context.AfterFunc(l.ctx, cancel)()
	if request.ID != "" {
		unregister, err := h.registerQuery(l, request.ID, cancel)
		if err != nil {
			return err
		}
		defer unregister()
	}

	// The slots are held until the response has been sent, because it takes memory until then.
	timeout := time.After(queueTimeout)
	for _, slots := range []chan struct{}{l.running, h.running} {
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		case <-timeout:
			return refuse(http.StatusTooManyRequests, sqlerr.TooManyConnections, "too many console queries are running")
		case <-ctx.Done():
			return refuse(http.StatusConflict, sqlerr.QueryCanceled, "the query was cancelled before it started")
		}
	}
	db, err := h.databaseFor(ctx, c, l)
	if err != nil {
		return err
	}
	var response *queryResponse
	if request.Session == "" {
		response, err = h.runStateless(ctx, c, db, l, &request)
	} else {
		response, err = h.runInSession(ctx, c, db, l, &request)
	}
	if err != nil {
		return err
	}
	c.respond(http.StatusOK, response)
	return nil
}

func (h *Handler) runStateless(ctx context.Context, c *call, db Database, l *login, request *queryRequest) (*queryResponse, error) {
	client, err := h.admit(c, db, l, request.Database)
	if err != nil {
		return nil, err
	}
	// These settings override the role's defaults, because the pages parse the values that they get.
	settings := map[string]string{"TimeZone": "UTC", "DateStyle": "ISO, MDY", "IntervalStyle": "postgres"}
	if request.CatalogPath {
		settings["search_path"] = "pg_catalog"
	}
	var conn *connection
	err = l.takeTurn(ctx, func() (err error) {
		if conn, err = connect(l.ctx, db, client, settings); err == nil {
			l.borrowed.Add(1)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	defer l.noteReturned()
	defer conn.close()
	response, err := conn.run(ctx, request)
	if err == nil && conn.status != statusIdle {
		response.Transaction = transactionStates[statusIdle]
		response.warn(sqlerr.ActiveSQLTransaction, "the open transaction was rolled back, because the query has no session")
	}
	return response, err
}

// takeTurn calls open, which opens a connection. A page sends several queries at once, so at a connection limit
// it waits for the end of one of those, and tries again.
func (l *login) takeTurn(ctx context.Context, open func() error) error {
	ctx, cancel := context.WithTimeout(ctx, queueTimeout)
	defer cancel()
	select {
	case l.connecting <- struct{}{}:
		defer func() { <-l.connecting }()
	case <-ctx.Done():
		return refuse(http.StatusTooManyRequests, sqlerr.TooManyConnections, "too many console queries are running")
	}
	for {
		// Nobody else connects meanwhile, so this number can only fall.
		borrowed := l.borrowed.Load()
		err := open()
		if borrowed == 0 || err == nil || sqlerr.Code(err) != sqlerr.TooManyConnections {
			return err
		}
		for l.borrowed.Load() == borrowed {
			select {
			case <-ctx.Done():
				return err
			case <-l.returned:
			}
		}
	}
}

// noteReturned counts the end of a borrowed connection, and wakes takeTurn.
func (l *login) noteReturned() {
	l.borrowed.Add(-1)
	background.Signal(l.returned)
}

func (h *Handler) runInSession(ctx context.Context, c *call, db Database, l *login, request *queryRequest) (*queryResponse, error) {
	s, err := h.acquireSession(l, request.Session)
	if err != nil {
		return nil, err
	}
	defer h.releaseSession(l, s)
	if _, err := h.admit(c, db, l, s.client.Database); err != nil {
		return nil, err
	}
	return s.conn.run(ctx, request)
}

func (h *Handler) registerQuery(l *login, id string, cancel context.CancelFunc) (unregister func(), err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if l.queries[id] != nil {
		return nil, refuse(http.StatusConflict, sqlerr.ObjectInUse, "a query with this id is running")
	}
	l.queries[id] = cancel
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(l.queries, id)
	}, nil
}

func (h *Handler) cancel(c *call, l *login) error {
	var request struct{ ID string }
	if err := c.decode(&request, maxRequestBytes); err != nil {
		return err
	}
	h.mu.Lock()
	if cancel := l.queries[request.ID]; cancel != nil {
		cancel()
	}
	h.mu.Unlock()
	c.respond(http.StatusOK, struct{}{})
	return nil
}
