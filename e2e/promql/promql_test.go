// Package promql runs Prometheus's own test suite for PromQL on Fasti's storage (make promql). It is
// a separate module, because the suite depends on Prometheus's database and on cloud SDKs.
package promql

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/golang/snappy"
	"github.com/jackc/pgx/v5"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/promqltest"
	"github.com/prometheus/prometheus/storage"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/config"
	"github.com/dejaq/fasti/server/ingest"
	"github.com/dejaq/fasti/server/node"
	"github.com/dejaq/fasti/server/prom/query"
	"github.com/dejaq/fasti/server/prom/sample/sampletest"
)

// TestSuite writes the float samples of the suite to a node and reads them from there. Native
// histograms, which Fasti rejects, go to Prometheus's own storage.
func TestSuite(t *testing.T) {
	c, api := config.Default(), make(lender)
	c.Memory, c.SQL, c.HTTP, c.RPC = true, "127.0.0.1:0", "127.0.0.1:0", ""
	n, err := node.Start(t.Context(), node.Options{Config: c, PromQL: api})
	require.NoError(t, err)
	defer func() { require.NoError(t, n.Close(t.Context())) }()
	conn, err := pgx.Connect(t.Context(), n.DSN())
	require.NoError(t, err)
	defer func() { _ = conn.Close(t.Context()) }()
	url := "http://" + n.HTTP() + "/prometheus/api/v1/"
	require.NoError(t, post(url+"write", snappy.Encode(nil, nil)))

	engine := promqltest.NewTestEngine(t, false, 0, promqltest.DefaultMaxSamplesPerQuery)
	promqltest.RunBuiltinTestsWithStorage(t, engine, func(file testing.TB) storage.Storage {
		_, err := conn.Exec(t.Context(), "DELETE FROM prometheus.samples; DELETE FROM prometheus.series")
		require.NoError(file, err)
		own := promqltest.NewBuiltinTestStorage(file)
		if strings.HasSuffix(file.Name(), "/start_timestamps.test") {
			return own // Fasti stores no start timestamps, which are an experimental feature
		}
		return splitStorage{own, url, api}
	})
}

func post(url string, body []byte) error {
	response, err := http.Post(url, "application/x-protobuf", bytes.NewReader(body))
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode >= 300 {
		return fmt.Errorf("%s: %s", response.Status, text)
	}
	return err
}

// lender lends the storage of each read request to the test.
type lender chan *loan

type loan struct {
	storage.Querier
	source   storage.Queryable
	returned chan struct{}
}

func (l lender) Answer(_ context.Context, q ingest.Query) (ingest.Answer, error) {
	lent := &loan{source: query.NewQueryable(q.Reader, q.Reserve), returned: make(chan struct{})}
	l <- lent
	<-lent.returned
	return func(io.Writer) error { return nil }, nil
}

func (l *loan) Close() error {
	close(l.returned)
	return nil
}

type splitStorage struct {
	storage.Storage
	url string
	api lender
}

func (s splitStorage) Querier(from, to int64) (storage.Querier, error) {
	failed := make(chan error, 1)
	go func() { failed <- post(s.url+"query", nil) }()
	select {
	case err := <-failed:
		return nil, err
	case floats := <-s.api:
		histograms, err := s.Storage.Querier(from, to)
		if err == nil {
			floats.Querier, err = floats.source.Querier(from, to)
		}
		return storage.NewMergeQuerier([]storage.Querier{floats, histograms}, nil, storage.ChainedSeriesMerge), err
	}
}

func (s splitStorage) AppenderV2(ctx context.Context) storage.AppenderV2 {
	return &appender{AppenderV2: s.Storage.AppenderV2(ctx), url: s.url}
}

type appender struct {
	storage.AppenderV2
	url  string
	body []byte
}

func (a *appender) Append(ref storage.SeriesRef, series labels.Labels, start, millis int64, value float64,
	h *histogram.Histogram, fh *histogram.FloatHistogram, options storage.AppendV2Options,
) (storage.SeriesRef, error) {
	if h != nil || fh != nil {
		return a.AppenderV2.Append(ref, series, start, millis, value, h, fh, options)
	}
	var pairs []string
	series.Range(func(l labels.Label) { pairs = append(pairs, l.Name, l.Value) })
	a.body = append(a.body, sampletest.Series(millis, value, pairs...)...)
	return 0, nil
}

func (a *appender) Commit() error {
	return errors.Join(a.AppenderV2.Commit(), post(a.url+"write", snappy.Encode(nil, a.body)))
}
