package fastitest

import (
	"context"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// scrapeTimeout is Prometheus's default. A node that needs longer for an answer counts as down.
const scrapeTimeout = 10 * time.Second

// Get returns the status and the body of an HTTP route, which must answer within scrapeTimeout.
func (s *Server) Get(t testing.TB, path string) (status int, body string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), scrapeTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.HTTP+path, nil)
	require.NoError(t, err)
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return response.StatusCode, string(text)
}

// Metrics returns the values of one scrape by their names, which include the labels.
func (s *Server) Metrics(t testing.TB) map[string]float64 {
	t.Helper()
	status, body := s.Get(t, "/metrics")
	require.Equal(t, http.StatusOK, status, body)
	values := map[string]float64{}
	for line := range strings.Lines(body) {
		if !strings.HasPrefix(line, "#") {
			space := strings.LastIndexByte(line, ' ')
			value, err := strconv.ParseFloat(strings.TrimSpace(line[space:]), 64)
			require.NoError(t, err)
			values[line[:space]] = value
		}
	}
	return values
}

// AwaitMetrics waits until one scrape has all of the wanted values, and returns that scrape.
func (s *Server) AwaitMetrics(t testing.TB, want map[string]float64) map[string]float64 {
	t.Helper()
	return s.AwaitScrape(t, want, func(values map[string]float64) bool {
		for name, value := range want {
			if got, ok := values[name]; !ok || got != value {
				return false
			}
		}
		return true
	})
}

// AwaitScrape waits until a scrape satisfies a condition, and returns that scrape. what describes
// the condition in a failure.
func (s *Server) AwaitScrape(t testing.TB, what any, condition func(map[string]float64) bool) map[string]float64 {
	t.Helper()
	for end := time.Now().Add(2 * time.Minute); ; time.Sleep(50 * time.Millisecond) {
		values := s.Metrics(t)
		if condition(values) {
			return values
		}
		require.True(t, time.Now().Before(end), "wanted %v, but the metrics are %v", what, values)
	}
}
