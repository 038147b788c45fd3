package console

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/protocol/auth"
	"github.com/dejaq/fasti/server/protocol/pgwire"
)

// roles is a Database that has only roles.
type roles struct {
	Database
	byName map[string]*schema.Object
}

func (r roles) Role(name string) *schema.Object { return r.byName[name] }
func (roles) Account(string) auth.Account       { return auth.Account{Exists: true} }

// Recheck refuses only the database named closed.
func (roles) Recheck(_ context.Context, c pgwire.Credentials, _ pgwire.Proof) error {
	if c.Database == "closed" {
		return errLoggedOut()
	}
	return nil
}

// newHandler returns a Handler that expires nothing by itself.
func newHandler(t *testing.T) (*Handler, roles) {
	db := roles{byName: map[string]*schema.Object{}}
	return &Handler{opts: Options{Database: func() Database { return db }}, logins: map[tokenHash]*login{}, ctx: t.Context()}, db
}

// newLogin returns the login of a new role.
func (r roles) newLogin() *login {
	n := len(r.byName)
	role := &schema.Object{ID: schema.ObjectID(n), Name: strconv.Itoa(n), Role: &schema.Role{Login: true}}
	r.byName[role.Name] = role
	return &login{key: tokenHash{byte(n), byte(n >> 8)}, role: role, sessions: map[string]*session{}}
}

// TestExpireAppliesRules ends a busy session and a login whose databases the rules have closed.
func TestExpireAppliesRules(t *testing.T) {
	h, db := newHandler(t)
	l, refused := db.newLogin(), db.newLogin()
	refused.client.Database = "closed"
	require.NoError(t, h.addLogin(l))
	require.NoError(t, h.addLogin(refused))
	for _, name := range []string{"open", "closed"} {
		require.NoError(t, h.addSession(l, &session{id: name, client: pgwire.Credentials{Database: name}, busy: true, end: func() {}}))
	}
	h.expire(time.Now())
	require.Error(t, refused.ctx.Err())
	require.Equal(t, []string{"open"}, slices.Collect(maps.Keys(l.sessions)))
}

func TestExpire(t *testing.T) {
	h, db := newHandler(t)
	l, revoked := db.newLogin(), db.newLogin()
	require.NoError(t, h.addLogin(l))
	require.NoError(t, h.addLogin(revoked))
	open := func(id string, status byte) (*session, context.Context) {
		ctx, end := context.WithCancel(l.ctx)
		s := &session{id: id, conn: &connection{status: status}, end: end}
		require.NoError(t, h.addSession(l, s))
		h.releaseSession(l, s)
		return s, ctx
	}
	_, transaction := open("transaction", 'T')
	open("idle", statusIdle)
	busy, _ := open("busy", 'T')
	busy.busy = true
	after := func(d time.Duration) []string {
		h.expire(time.Now().Add(d))
		return slices.Sorted(maps.Keys(l.sessions))
	}

	delete(db.byName, revoked.role.Name)
	require.Equal(t, []string{"busy", "idle", "transaction"}, after(0))
	require.Error(t, revoked.ctx.Err())
	require.Equal(t, []string{"busy", "idle"}, after(6*time.Minute))
	require.Error(t, transaction.Err())
	require.Equal(t, []string{"busy"}, after(16*time.Minute))
	require.NoError(t, l.ctx.Err())
	after(9 * time.Hour)
	require.Error(t, l.ctx.Err())
	require.Empty(t, h.logins)
}

func TestLimitsOfNode(t *testing.T) {
	h, db := newHandler(t)
	sessions := 0
	for range maxLogins {
		l := db.newLogin()
		require.NoError(t, h.addLogin(l))
		if h.addSession(l, &session{}) == nil {
			sessions++
		}
	}
	require.Equal(t, maxSessions, sessions)
	require.Equal(t, http.StatusTooManyRequests, asRefusal(h.addLogin(db.newLogin())).status)
}

// FuzzIsSingleQuery checks that any text is classified, and that a second statement is noticed.
func FuzzIsSingleQuery(f *testing.F) {
	for _, sql := range []string{"", "'", "/*", "SELECT ';'", "(TABLE t);;", "select $$", "\xff"} {
		f.Add(sql)
	}
	f.Fuzz(func(t *testing.T, sql string) {
		isSingleQuery(sql)
		require.False(t, isSingleQuery("SELECT 1; x "+sql))
	})
}
