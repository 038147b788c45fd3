package demo

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

type channelWriter chan string

func (w channelWriter) Write(p []byte) (int, error) {
	w <- string(p)
	return len(p), nil
}

// TestDemo follows the printed instructions, with the preferred port taken.
func TestDemo(t *testing.T) {
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	t.Chdir(temporary)
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer busy.Close()

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	out, done := make(channelWriter, 1), make(chan error, 1)
	go func() {
		address := OrFreePort(busy.Addr().String())
		done <- Run(ctx, Options{SQL: address, HTTP: address, Out: out, Logger: slog.New(slog.DiscardHandler), OnFatal: func(err error) { panic(err) }})
	}()
	var printed string
	select {
	case printed = <-out:
	case err := <-done:
		t.Fatalf("the demo has ended: %v", err)
	}

	response, err := http.Get(regexp.MustCompile(`http://\S+`).FindString(printed))
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	require.Equal(t, http.StatusOK, response.StatusCode)

	psql := regexp.MustCompile(`psql -h (\S+) -p (\d+) -U (\w+)`).FindStringSubmatch(printed)
	conn, err := pgx.Connect(ctx, fmt.Sprintf("host=%s port=%s user=%s dbname=fasti sslmode=disable", psql[1], psql[2], psql[3]))
	require.NoError(t, err)
	_, text, _ := strings.Cut(printed, "Queries to try:\n\n")
	queries := strings.Split(text, "\n\n")
	require.Len(t, queries, len(examples))
	for _, query := range queries {
		tag, err := conn.Exec(ctx, query)
		require.NoError(t, err, query)
		require.Positive(t, tag.RowsAffected(), query)
	}

	count := func(from string) (n int) {
		require.NoError(t, conn.QueryRow(ctx, "SELECT count(*) FROM "+from).Scan(&n))
		return n
	}
	require.Equal(t, 100_000, count("flights"))
	require.Equal(t, 1, count("fasti.tables WHERE due_column IS NOT NULL"))
	delivered := count("deliveries")
	for deadline := time.Now().Add(time.Minute); count("deliveries") == delivered; time.Sleep(50 * time.Millisecond) {
		require.True(t, time.Now().Before(deadline), "the queue does not move")
	}
	require.LessOrEqual(t, count("messages"), 5000)

	require.NoError(t, conn.Close(ctx))
	stop()
	require.NoError(t, <-done)
	left, err := os.ReadDir(temporary)
	require.NoError(t, err)
	require.Empty(t, left)
}
