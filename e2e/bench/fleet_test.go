package bench

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang/snappy"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/server/prom/sample/sampletest"
)

const (
	fleetMetrics   = 1000
	scrapeInterval = 15 * time.Second
	// These are the samples in one request, and the concurrent requests.
	fleetBatch, fleetSenders = 2000, 4
)

// fleet is a set of hosts whose metrics are sent by Prometheus remote write. Each host has two
// series of every metric.
type fleet struct {
	// labels has the encoded labels of each series, host by host.
	labels []string
	// first is the time of the first scrape.
	first time.Time
}

// newFleet returns a fleet whose last scrape is taken now.
func newFleet(series, scrapes int) fleet {
	f := fleet{first: time.Now().Truncate(time.Second).Add(-time.Duration(scrapes-1) * scrapeInterval)}
	for i := range series {
		host := i / (2 * fleetMetrics)
		var fields []string
		for pair := range slices.Chunk([]string{
			"__name__", fmt.Sprint("metric_", i/2%fleetMetrics),
			"instance", fmt.Sprintf("host-%d:9100", host),
			"job", "shop",
			"mode", fmt.Sprint("mode", i%2),
			"namespace", fmt.Sprint("team-", host%8),
			"pod", fmt.Sprintf("shop-5c6f9d7b4-%05d", host),
		}, 2) {
			fields = append(fields, sampletest.Field(1, sampletest.Field(1, pair[0]), sampletest.Field(2, pair[1])))
		}
		f.labels = append(f.labels, strings.Join(fields, ""))
	}
	return f
}

// request returns the body with one scrape of the batch of series that starts at from. A third of the
// metrics are constants, a third counters and a third gauges. Every server gets the same values.
func (f fleet) request(scrape, from int) []byte {
	random := rand.New(rand.NewPCG(uint64(scrape), uint64(from)))
	at := f.first.Add(time.Duration(scrape) * scrapeInterval).UnixMilli()
	var body bytes.Buffer
	for i := from; i < min(from+fleetBatch, len(f.labels)); i++ {
		values := [...]float64{float64(i % 100), float64(100*scrape + random.IntN(64)), float64(500+random.IntN(64)) / 10}
		body.WriteString(sampletest.Field(1, f.labels[i], sampletest.Sample(at, values[i/2%fleetMetrics%len(values)])))
	}
	return snappy.Encode(nil, body.Bytes())
}

// send writes scrapes to a URL. It returns the time of the first one, in which all series are new,
// and the samples per second of the others.
func (f fleet) send(t *testing.T, url string, scrapes int) (first time.Duration, rate float64) {
	began := time.Now()
	for scrape := range scrapes {
		// A scrape ends before the next one begins, so the samples of each series arrive in order.
		var senders errgroup.Group
		senders.SetLimit(fleetSenders)
		for from := 0; from < len(f.labels); from += fleetBatch {
			senders.Go(func() error {
				_, err := fetch(t.Context(), url, f.request(scrape, from))
				return err
			})
		}
		require.NoError(t, senders.Wait())
		if scrape == 0 {
			first = time.Since(began)
		}
	}
	return first, perSecond(int64((scrapes-1)*len(f.labels)), time.Since(began)-first)
}

// fleetClient keeps a connection open for each sender.
var fleetClient = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: fleetSenders}}

// fetch posts a remote write request, or sends a GET request if that is nil. It returns the body of the answer.
func fetch(ctx context.Context, url string, write []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, bytes.NewReader(write))
	if err != nil {
		return nil, err
	}
	if write != nil {
		request.Method = http.MethodPost
		request.Header.Set("Content-Encoding", "snappy")
		request.Header.Set("Content-Type", "application/x-protobuf")
	}
	// Otherwise only some of the servers would spend time on compressing their answers.
	request.Header.Set("Accept-Encoding", "identity")
	response, err := fleetClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s: %s: %s", url, response.Status, body)
	}
	return body, err
}
