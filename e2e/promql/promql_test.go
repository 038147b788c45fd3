// Package promql runs Prometheus's own test suite for PromQL on Fasti's storage (make promql). It is
// a separate module, because the suite depends on Prometheus's database and on cloud SDKs.
package promql

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/golang/snappy"
	"github.com/jackc/pgx/v5"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/promql/promqltest"
	"github.com/prometheus/prometheus/storage"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/config"
	"github.com/dejaq/fasti/server/http/ingest"
	"github.com/dejaq/fasti/server/node"
	"github.com/dejaq/fasti/server/prom/query"
	"github.com/dejaq/fasti/server/prom/sample/sampletest"
)

// testNode is a node whose read requests lend their Query to the test.
type testNode struct {
	*node.Node
	url string
	api lender
}

func startNode(t *testing.T) testNode {
	c, api := config.Default(), make(lender)
	c.Memory, c.SQL, c.HTTP, c.RPC = true, "127.0.0.1:0", "127.0.0.1:0", ""
	n, err := node.Start(t.Context(), node.Options{Config: c, PromQL: api})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, n.Close(context.Background())) })
	url := "http://" + n.HTTP() + "/prometheus/api/v1/"
	require.NoError(t, post(url+"write", snappy.Encode(nil, nil)))
	return testNode{n, url, api}
}

// TestSuite writes the samples of the suite to a node, by remote write, and reads them from there.
func TestSuite(t *testing.T) {
	n := startNode(t)
	conn, err := pgx.Connect(t.Context(), n.DSN())
	require.NoError(t, err)
	defer func() { _ = conn.Close(t.Context()) }()

	engine := &precomputingEngine{Engine: promqltest.NewTestEngine(t, false, 0, promqltest.DefaultMaxSamplesPerQuery)}
	promqltest.RunBuiltinTestsWithStorage(t, engine, func(file testing.TB) storage.Storage {
		_, err := conn.Exec(t.Context(), "DELETE FROM prometheus.samples; DELETE FROM prometheus.series")
		require.NoError(file, err)
		own := promqltest.NewBuiltinTestStorage(file)
		if strings.HasSuffix(file.Name(), "/start_timestamps.test") {
			return own // Fasti stores no start timestamps, which are an experimental feature
		}
		// That file tests the delayed removal of names, which is experimental too.
		return nodeStorage{own, n, !strings.HasSuffix(file.Name(), "/name_label_dropping.test")}
	})
	if strings.Contains(flag.Lookup("test.run").Value.String(), "/") { // only some files have run
		require.Positive(t, engine.changed)
		return
	}
	// The suite is fixed, and about 750 of its statements have an expression that Precompute replaces.
	require.Greater(t, engine.changed, 700)
}

// precomputingEngine runs queries on a nodeStorage as the node's own routes do.
type precomputingEngine struct {
	*promql.Engine
	// changed counts the statements in which Precompute has replaced an expression.
	changed int
}

func (e *precomputingEngine) NewInstantQuery(ctx context.Context, s storage.Queryable, o promql.QueryOpts, text string, at time.Time) (promql.Query, error) {
	return e.prepare(s, func(s storage.Queryable) (promql.Query, error) { return e.Engine.NewInstantQuery(ctx, s, o, text, at) })
}

func (e *precomputingEngine) NewRangeQuery(ctx context.Context, s storage.Queryable, o promql.QueryOpts, text string, start, end time.Time, step time.Duration) (promql.Query, error) {
	return e.prepare(s, func(s storage.Queryable) (promql.Query, error) {
		return e.Engine.NewRangeQuery(ctx, s, o, text, start, end, step)
	})
}

func (e *precomputingEngine) prepare(s storage.Queryable, parse func(storage.Queryable) (promql.Query, error)) (_ promql.Query, err error) {
	stored, ok := s.(nodeStorage)
	if !ok {
		return parse(s)
	}
	q := &nodeQuery{engine: e, stored: stored}
	q.Query, err = parse(storage.QueryableFunc(func(from, to int64) (storage.Querier, error) { return q.source.Querier(from, to) }))
	return q, err
}

// nodeQuery has its source only while it runs.
type nodeQuery struct {
	promql.Query
	engine *precomputingEngine
	stored nodeStorage
	source *query.Storage
}

func (q *nodeQuery) Exec(ctx context.Context) *promql.Result {
	result := new(promql.Result)
	err := q.stored.node.borrow(func(request ingest.Query) {
		q.source = query.NewStorage(request)
		if statement := q.Statement().(*parser.EvalStmt); q.stored.precomputes {
			before := statement.String()
			if result.Err = q.source.Precompute(ctx, statement); statement.String() != before {
				q.engine.changed++
			}
		}
		if result.Err == nil {
			result = q.Query.Exec(ctx)
		}
	})
	result.Err = cmp.Or(result.Err, err)
	return result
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

// lender passes each read request to the test, and waits until that has used it.
type lender chan loan

type loan struct {
	query    ingest.Query
	returned chan struct{}
}

func (l lender) Answer(_ context.Context, q ingest.Query) (ingest.Answer, error) {
	lent := loan{q, make(chan struct{})}
	l <- lent
	<-lent.returned
	return func(io.Writer) error { return nil }, nil
}

// borrow calls use during a read request.
func (n testNode) borrow(use func(ingest.Query)) (err error) {
	ended := make(chan error, 1)
	go func() { ended <- post(n.url+"query", nil) }()
	select {
	case err = <-ended:
	case lent := <-n.api:
		defer func() {
			close(lent.returned)
			err = <-ended
		}()
		use(lent.query)
	}
	return err
}

// nodeStorage uses Prometheus's own storage only for what the suite asks besides samples. Queries read
// it through a precomputingEngine.
type nodeStorage struct {
	storage.Storage
	node        testNode
	precomputes bool
}

func (s nodeStorage) Querier(int64, int64) (storage.Querier, error) {
	return nil, errors.New("the query has bypassed the node")
}

func (s nodeStorage) AppenderV2(ctx context.Context) storage.AppenderV2 {
	return &appender{AppenderV2: s.Storage.AppenderV2(ctx), url: s.node.url}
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
