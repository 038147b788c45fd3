package recovery

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

func health(t *testing.T, s *fastitest.Server) string {
	r, err := http.Get(fmt.Sprintf("http://%s/healthz", s.HTTP))
	require.NoError(t, err)
	defer func() { _ = r.Body.Close() }()
	var b strings.Builder
	_, err = io.Copy(&b, r.Body)
	require.NoError(t, err)
	return b.String()
}
