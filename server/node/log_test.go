package node

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/protocol/audit"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// TestLogIsSummarized repeats a warning and a failed login. Only the warning is summarized, at the latest when the node closes.
func TestLogIsSummarized(t *testing.T) {
	var out bytes.Buffer
	n := &Node{opts: Options{Logger: slog.New(slog.NewTextHandler(&out, nil))}}
	n.openLog()
	for range 50 {
		n.log.Warn("metadata store", slog.String("event", "apply request took too long"))
		n.audit.LoginFailed(audit.Actor{User: "u"}, sqlerr.New(sqlerr.InvalidPassword, "no"), "wrong password")
	}
	require.NoError(t, n.end(t.Context()))
	require.Equal(t, 50, strings.Count(out.String(), "login failed"))
	require.LessOrEqual(t, strings.Count(out.String(), "took too long"), 5) // the first periodic flush may come in between
	require.Contains(t, out.String(), "repeated=")
}
