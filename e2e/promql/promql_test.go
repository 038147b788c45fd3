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
	"github.com/prometheus/prometheus/prompb"
	"github.com/prometheus/prometheus/promql/promqltest"
	"github.com/prometheus/prometheus/storage"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/config"
	"github.com/dejaq/fasti/server/ingest"
	"github.com/dejaq/fasti/server/node"
	"github.com/dejaq/fasti/server/prom/query"
	"github.com/dejaq/fasti/server/prom/sample/sampletest"
)

// TestSuite writes the samples of the suite to a node, by remote write, and reads them from there.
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
		return nodeStorage{own, url, api}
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

// nodeStorage uses Prometheus's own storage only for what the suite asks besides samples.
type nodeStorage struct {
	storage.Storage
	url string
	api lender
}

func (s nodeStorage) Querier(from, to int64) (storage.Querier, error) {
	failed := make(chan error, 1)
	go func() { failed <- post(s.url+"query", nil) }()
	select {
	case err := <-failed:
		return nil, err
	case lent := <-s.api:
		var err error
		lent.Querier, err = lent.source.Querier(from, to)
		return lent, err
	}
}

func (s nodeStorage) AppenderV2(ctx context.Context) storage.AppenderV2 {
	return &appender{AppenderV2: s.Storage.AppenderV2(ctx), url: s.url}
}

type appender struct {
	storage.AppenderV2
	url  string
	body []byte
}

func (a *appender) Append(_ storage.SeriesRef, series labels.Labels, _, millis int64, value float64,
	h *histogram.Histogram, fh *histogram.FloatHistogram, _ storage.AppendV2Options,
) (storage.SeriesRef, error) {
	var pairs []string
	series.Range(func(l labels.Label) { pairs = append(pairs, l.Name, l.Value) })
	var native prompb.Histogram
	switch {
	case h != nil:
		native = prompb.FromIntHistogram(millis, h)
	case fh != nil:
		native = prompb.FromFloatHistogram(millis, fh)
	default:
		a.body = append(a.body, sampletest.Series(millis, value, pairs...)...)
		return 0, nil
	}
	message, err := native.Marshal()
	a.body = append(a.body, sampletest.HistogramSeries(string(message), pairs...)...)
	return 0, err
}

func (a *appender) Commit() error {
	return errors.Join(a.AppenderV2.Commit(), post(a.url+"write", snappy.Encode(nil, a.body)))
}
