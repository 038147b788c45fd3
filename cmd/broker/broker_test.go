package main

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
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
	require.Equal(t, []message{{sent.ID, 1, "it's due"}}, lease("wait=1m&lease=200ms"))
	require.Equal(t, []message{{sent.ID, 2, "it's due"}}, lease("wait=1m&lease=1h"))
	require.Empty(t, lease(""))

	call(http.MethodDelete, "/messages/"+sent.ID+"?version=1", "", http.StatusConflict, nil)
	call(http.MethodDelete, "/messages/"+sent.ID+"?version=2", "", http.StatusOK, nil)
	call(http.MethodDelete, "/messages/"+sent.ID+"?version=2", "", http.StatusConflict, nil)
}
