package node

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/config"
	"github.com/dejaq/fasti/server/http/console"
)

// TestConsoleRulesForRemoteClients calls the handler directly, in order to choose the client's address.
func TestConsoleRulesForRemoteClients(t *testing.T) {
	c := config.Default()
	c.Memory, c.SQL, c.HTTP, c.RPC = true, "", "", ""
	n, err := Start(t.Context(), Options{Config: c})
	require.NoError(t, err)
	defer func() { require.NoError(t, n.Close(context.Background())) }()
	h := console.New(console.Options{Database: n.consoleDatabase, IsEncrypted: func(r *http.Request) bool { return r.TLS != nil }})
	defer h.Close()
	mux := http.NewServeMux()
	h.Register(mux)

	const local, remote = "127.0.0.1:1000", "192.0.2.1:1000"
	call := func(want int, client, scheme, name, token, body string) string {
		t.Helper()
		request := httptest.NewRequest(http.MethodPost, scheme+"://localhost/console/api/"+name, strings.NewReader(body))
		request.RemoteAddr = client
		request.Header.Set("Content-Type", "application/json")
		request.Header.Set("Authorization", "Bearer "+token)
		response := httptest.NewRecorder()
		mux.ServeHTTP(response, request)
		require.Equal(t, want, response.Code, response.Body)
		var reply struct{ Token string }
		require.NoError(t, json.Unmarshal(response.Body.Bytes(), &reply))
		return reply.Token
	}

	trusted := call(http.StatusOK, local, "http", "login", "", `{"user": "fasti"}`)
	call(http.StatusOK, local, "http", "query", trusted, `{"sql": "CREATE ROLE r LOGIN PASSWORD 'pw'"}`)
	call(http.StatusUnauthorized, remote, "https", "whoami", trusted, `{}`)
	call(http.StatusUnauthorized, remote, "https", "login", "", `{"user": "fasti"}`)

	const withPassword = `{"user": "r", "password": "pw"}`
	call(http.StatusUnauthorized, remote, "http", "login", "", withPassword)
	token := call(http.StatusOK, remote, "https", "login", "", withPassword)
	call(http.StatusOK, remote, "https", "whoami", token, `{}`)
	call(http.StatusUnauthorized, remote, "http", "whoami", token, `{}`)
}
