package admin

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
)

// TestOptionalTLS sends HTTP and HTTPS requests to one port.
func TestOptionalTLS(t *testing.T) {
	// This server only lends its certificate, and a client that trusts it.
	lender := httptest.NewTLSServer(nil)
	defer lender.Close()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s := Serve(WithOptionalTLS(l, lender.TLS), NewRoutes(prometheus.NewRegistry(), nil, nil, Access{}, func(mux *http.ServeMux) {
		mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) { _, _ = fmt.Fprint(w, IsEncrypted(r)) })
	}))
	for _, scheme := range []string{"http", "https", "https", "http"} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, scheme+"://"+l.Addr().String(), http.NoBody)
		require.NoError(t, err)
		response, err := lender.Client().Do(request)
		require.NoError(t, err)
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		require.Equal(t, fmt.Sprint(scheme == "https"), string(body))
	}
	require.NoError(t, s.Close(t.Context()))
}
