package console_test

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/config"
	"github.com/dejaq/fasti/server/node"
)

type object = map[string]any

// reply has the fields of every response of the API.
type reply struct {
	Status               int `json:"-"`
	Token, User, Session string
	Superuser            bool
	Node                 int
	Results              []struct {
		Columns []struct{ Name, Type string }
		Rows    [][]any
		Tag     string

		Truncated bool
	}
	Notices []struct{ Code, Message string }
	Error   struct {
		Code, Message string
		Position      int
	}
	Truncated   bool
	Transaction string
}

// page calls the API as the console's page does.
type page struct {
	t          *testing.T
	url, token string
}

func startNode(t *testing.T) *node.Node {
	c := config.Default()
	c.Memory, c.SQL, c.HTTP, c.RPC = true, "127.0.0.1:0", "127.0.0.1:0", ""
	n, err := node.Start(t.Context(), node.Options{Config: c})
	require.NoError(t, err)
	t.Cleanup(func() {
		// The server waits for a connection that was dialled and never used.
		http.DefaultClient.CloseIdleConnections()
		require.NoError(t, n.Close(context.Background()))
	})
	return n
}

// start returns a page that has logged in to a new node as the superuser.
func start(t *testing.T) page {
	return page{t: t, url: "http://" + startNode(t).HTTP()}.as("fasti", "")
}

func (p page) as(user, password string) page {
	r := p.call("login", object{"user": user, "password": password})
	require.Equal(p.t, http.StatusOK, r.Status, r.Error)
	p.token = r.Token
	return p
}

// request takes pairs of names and values that replace the usual headers.
func (p page) request(name string, body any, headers ...string) *http.Request {
	encoded, err := json.Marshal(body)
	require.NoError(p.t, err)
	request, err := http.NewRequestWithContext(p.t.Context(), http.MethodPost, p.url+"/console/api/"+name, bytes.NewReader(encoded))
	require.NoError(p.t, err)
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Authorization", "Bearer "+p.token)
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	if host := request.Header.Get("Host"); host != "" {
		request.Host = host
	}
	return request
}

func send(request *http.Request) (r reply, err error) {
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return r, err
	}
	defer response.Body.Close()
	r.Status = response.StatusCode
	return r, json.NewDecoder(response.Body).Decode(&r)
}

func (p page) call(name string, body any, headers ...string) reply {
	r, err := send(p.request(name, body, headers...))
	require.NoError(p.t, err)
	return r
}

// fetch sends a request without a body.
func (p page) fetch(method, path string) (status int, header http.Header, body string) {
	request, err := http.NewRequestWithContext(p.t.Context(), method, p.url+path, http.NoBody)
	require.NoError(p.t, err)
	response, err := http.DefaultClient.Do(request)
	require.NoError(p.t, err)
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	require.NoError(p.t, err)
	return response.StatusCode, response.Header, string(content)
}

func (p page) open() string {
	r := p.call("open", object{})
	require.Equal(p.t, http.StatusOK, r.Status, r.Error)
	return r.Session
}

// try runs SQL in a session, or without one if session is empty.
func (p page) try(session, sql string) reply {
	return p.call("query", object{"sql": sql, "session": session})
}

// run is try for SQL that must succeed. It returns the rows of the last statement.
func (p page) run(session, sql string) [][]any {
	r := p.try(session, sql)
	require.Empty(p.t, r.Error, sql)
	return r.Results[len(r.Results)-1].Rows
}

// awaitSessions waits until so many other sessions meet a condition.
func (p page) awaitSessions(count, condition string) {
	sql := "SELECT count(*) FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND " + condition
	for deadline := time.Now().Add(time.Minute); p.run("", sql)[0][0] != count; time.Sleep(10 * time.Millisecond) {
		require.True(p.t, time.Now().Before(deadline), "expected %s from %s", count, sql)
	}
}
