package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBroker(t *testing.T) {
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() {
		served <- serve(ctx, "", listener)
		_ = listener.Close() // so that requests fail if the broker did not start
	}()
	defer func() { stop(); require.NoError(t, <-served) }()

	call := func(method, path, body string, status int, result any) {
		t.Helper()
		request, err := http.NewRequestWithContext(ctx, method, "http://"+listener.Addr().String()+path, strings.NewReader(body))
		require.NoError(t, err)
		response, err := http.DefaultClient.Do(request)
		require.NoError(t, err)
		defer func() { _ = response.Body.Close() }()
		require.Equal(t, status, response.StatusCode, path)
		if result != nil {
			require.NoError(t, json.NewDecoder(response.Body).Decode(result))
		}
	}
	lease := func(parameters string) (messages []message) {
		t.Helper()
		call(http.MethodPost, "/topics/mail/leases?"+parameters, "", http.StatusOK, &messages)
		return messages
	}

	var sent message
	call(http.MethodPost, "/topics/mail?delay=1h", "not due", http.StatusOK, nil)
	call(http.MethodPost, "/topics/other", "another topic", http.StatusOK, nil)
	call(http.MethodPost, "/topics/mail?delay=soon", "", http.StatusBadRequest, nil)
	call(http.MethodPost, "/topics/mail", "\xff", http.StatusBadRequest, nil)
	require.Empty(t, lease(""))

	// The broker does not poll, so only notifications can end these waits with a message: first at
	// the due time, and then at the end of the first lease.
	call(http.MethodPost, "/topics/mail?delay=200ms", "it's due", http.StatusOK, &sent)
	first := lease("wait=1m&lease=200ms")
	require.Len(t, first, 1)
	v := first[0].Version
	require.Equal(t, message{sent.ID, v, "mail", 1, "it's due"}, first[0])
	require.Equal(t, []message{{sent.ID, v + 1, "mail", 2, "it's due"}}, lease("wait=1m&lease=1h"))
	require.Empty(t, lease(""))

	call(http.MethodPost, fmt.Sprintf("/messages/%s/failures?version=%d", sent.ID, v+1), "", http.StatusOK, nil)
	require.Equal(t, []message{{sent.ID, v + 3, "mail", 3, "it's due"}}, lease("wait=1m&lease=1h"))
	acknowledge := func(id string, version int64, status int) {
		t.Helper()
		call(http.MethodDelete, fmt.Sprintf("/messages/%s?version=%d", id, version), "", status, nil)
	}
	acknowledge(sent.ID, v, http.StatusConflict)
	acknowledge(sent.ID, v+3, http.StatusOK)
	acknowledge(sent.ID, v+3, http.StatusConflict)
	call(http.MethodPost, "/topics/mail?id="+sent.ID, "a repeat", http.StatusOK, nil)
	require.Empty(t, lease(""))

	var both []message
	call(http.MethodPost, "/topics/mail?every=100ms&id=tick", "", http.StatusOK, nil)
	call(http.MethodPost, "/leases", "", http.StatusBadRequest, nil)
	call(http.MethodPost, "/leases?topic=mail&topic=other&lease=1h", "", http.StatusOK, &both)
	require.Len(t, both, 2)
	for _, m := range both {
		acknowledge(m.ID, m.Version, http.StatusOK)
	}
	require.Len(t, lease("wait=1m"), 1)

	bodies := []string{"opened", "closed"}
	for _, body := range bodies {
		call(http.MethodPost, "/topics/mail/keys/door", body, http.StatusOK, nil)
	}
	for _, body := range bodies {
		var keys []keyMessage
		call(http.MethodPost, "/topics/mail/key-leases?lease=1h", "", http.StatusOK, &keys)
		require.Len(t, keys, 1)
		require.Equal(t, body, keys[0].Body)
		call(http.MethodDelete, fmt.Sprint("/topics/mail/keys/door?version=", keys[0].Version), "", http.StatusOK, nil)
	}
}

// The broker's statements are those of the manual, which e2e/queues tests under failures.
func TestStatementsAreRecipes(t *testing.T) {
	page, err := os.ReadFile("../../docs/queue-recipes.md")
	require.NoError(t, err)
	for _, sql := range append(strings.Split(schemaSQL, ";"), sendSQL, leaseSQL, acknowledgeSQL, failSQL, sendOrderedSQL, leaseKeysSQL, acknowledgeKeySQL) {
		require.Contains(t, string(page), sql+";")
	}
}
