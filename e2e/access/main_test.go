package access

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

func TestMain(m *testing.M) { fastitest.Main(m) }

// patience bounds the waits for something that must happen.
const patience = 20 * time.Second

// client is a machine that connects to a server.
type client struct {
	t      *testing.T
	server *fastitest.Server
	// from is its address. tls is nil for plain connections.
	from string
	tls  *tls.Config
}

// start runs a node that logs JSON.
func start(t *testing.T, flags ...string) client {
	fastitest.NeedLinux(t)
	return client{t: t, server: fastitest.Start(t, append([]string{"--in-memory", "--log-format", "json"}, flags...)...), from: "127.0.0.1"}
}

func (c client) at(address string) client {
	c.from = address
	return c
}

func (c client) in(t *testing.T) client {
	c.t = t
	return c
}

func (c client) dial(ctx context.Context, network, address string) (net.Conn, error) {
	return (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(c.from)}}).DialContext(ctx, network, address)
}

// try logs in. options are those of a connection string, and default to the superuser postgres.
func (c client) try(options string) (*pgx.Conn, error) {
	host, port, _ := net.SplitHostPort(c.server.SQL)
	config, err := pgx.ParseConfig(fmt.Sprintf("host=%s port=%s user=postgres dbname=fasti sslmode=disable %s", host, port, options))
	if err != nil {
		return nil, err
	}
	config.DialFunc, config.TLSConfig = c.dial, c.tls
	conn, err := pgx.ConnectConfig(c.t.Context(), config)
	if err == nil {
		c.t.Cleanup(func() { _ = conn.Close(context.Background()) })
	}
	return conn, err
}

// login returns the SQLSTATE of a login, or "" if it succeeds.
func (c client) login(options string) string {
	conn, err := c.try(options)
	if err == nil {
		err = conn.Close(c.t.Context())
	}
	return codeOf(err)
}

// session is a connection that must work.
type session struct {
	t *testing.T
	*pgx.Conn
}

func (c client) connect(options string) session {
	conn, err := c.try(options)
	require.NoError(c.t, err, options)
	return session{c.t, conn}
}

// code returns the SQLSTATE of a query string, or "" if it succeeds.
func (s session) code(sql string) string {
	_, err := s.PgConn().Exec(s.t.Context(), sql).ReadAll()
	return codeOf(err)
}

func (s session) run(queries ...string) {
	s.t.Helper()
	for _, sql := range queries {
		_, err := s.PgConn().Exec(s.t.Context(), sql).ReadAll()
		require.NoError(s.t, err, sql)
	}
}

func (s session) value(sql string) (text string) {
	s.t.Helper()
	require.NoError(s.t, s.QueryRow(s.t.Context(), sql).Scan(&text), sql)
	return text
}

func codeOf(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	} else if err != nil {
		return err.Error()
	}
	return ""
}

// request sends a GET, or a POST if there is a body. headers are pairs of names and values. The status
// is 0 if there is no response.
func (c client) request(path, body string, headers ...string) (status int, response string) {
	method, scheme := http.MethodGet, "http://"
	if body != "" {
		method = http.MethodPost
	}
	if c.tls != nil {
		scheme = "https://"
	}
	r, err := http.NewRequestWithContext(c.t.Context(), method, scheme+c.server.HTTP+path, strings.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	answer, err := (&http.Transport{DialContext: c.dial, TLSClientConfig: c.tls, DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		return 0, err.Error()
	}
	defer answer.Body.Close()
	content, err := io.ReadAll(answer.Body)
	if err != nil {
		return 0, err.Error()
	}
	return answer.StatusCode, string(content)
}

func (c client) status(path, body string, headers ...string) int {
	status, _ := c.request(path, body, headers...)
	return status
}

// consoleReply has the fields of the console's responses that the tests read.
type consoleReply struct {
	Status         int `json:"-"`
	Token, Session string
}

func (c client) console(call, token, body string) (reply consoleReply) {
	status, text := c.request("/console/api/"+call, body, "Content-Type", "application/json", "Authorization", "Bearer "+token)
	require.NoError(c.t, json.Unmarshal([]byte(text), &reply), text)
	reply.Status = status
	return reply
}

// line is a line of the log.
type line map[string]any

// show returns the values of those of the keys that the line has, without the port of the client.
func (l line) show(keys string) string {
	var values []string
	for key := range strings.FieldsSeq(keys) {
		if value, ok := l[key]; ok {
			text := fmt.Sprint(value)
			if key == "client" {
				text, _, _ = strings.Cut(text, ":")
			}
			values = append(values, text)
		}
	}
	return strings.Join(values, " ")
}

func (c client) awaitLog(text string) {
	c.t.Helper()
	require.Eventually(c.t, func() bool { return strings.Contains(c.server.Log(), text) }, patience, 2*time.Millisecond, text)
}

// logged returns the lines of the audit trail that an action has caused, with the values of some keys.
// It finds the end by a failed login, which is always logged.
func (c client) logged(keys string, action func()) (lines []string) {
	mark := func() int {
		name := rand.Text()
		require.NotEmpty(c.t, c.login("replication=true user="+name))
		c.awaitLog(name)
		return strings.Index(c.server.Log(), name)
	}
	from := mark()
	action()
	to := mark()
	all := strings.Split(c.server.Log()[from:to], "\n")
	for _, text := range all[1 : len(all)-1] {
		var l line
		require.NoError(c.t, json.Unmarshal([]byte(text), &l), text)
		if l["component"] == "audit" {
			for _, key := range []string{"user", "database", "client", "outcome"} {
				require.Contains(c.t, l, key)
			}
			lines = append(lines, l.show(keys))
		}
	}
	return lines
}
