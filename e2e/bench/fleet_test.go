package bench

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math"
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
	// fleetHosts gives each metric 100 series.
	fleetHosts     = 50
	scrapeInterval = 15 * time.Second
	// These are the series in one request, and the concurrent requests.
	fleetBatch, fleetSenders = 2000, 4
	// historyScrapes is half an hour. Prometheus refuses samples that are an hour older than its newest.
	historyScrapes = 120
)

// fleet is a set of hosts whose metrics are sent by Prometheus remote write. Each host has two
// series of every metric. A third of the metrics are constants, a third counters and a third gauges.
// The two series of a counter are also the buckets of a histogram.
type fleet struct {
	hosts, metrics int
	// labels has the encoded labels of each series, host by host.
	labels []string
	// first is the time of scrape 0.
	first time.Time
}

func newFleet(hosts, series int, first time.Time) fleet {
	f := fleet{hosts: hosts, metrics: series / (2 * hosts), first: first.Truncate(time.Second)}
	for i := range series {
		host, metric, bound := i/(2*f.metrics), i/2%f.metrics, ""
		if metric%3 == 1 {
			bound = [...]string{"0.5", "+Inf"}[i%2]
		}
		var fields []string
		for pair := range slices.Chunk([]string{
			"__name__", fmt.Sprint("metric_", metric),
			"instance", fmt.Sprintf("host-%d:9100", host),
			"job", "shop",
			"le", bound,
			"mode", fmt.Sprint("mode", i%2),
			"namespace", fmt.Sprint("team-", host%8),
			"pod", fmt.Sprintf("shop-5c6f9d7b4-%05d", host),
		}, 2) {
			if pair[1] != "" {
				fields = append(fields, sampletest.Field(1, sampletest.Field(1, pair[0]), sampletest.Field(2, pair[1])))
			}
		}
		f.labels = append(f.labels, strings.Join(fields, ""))
	}
	return f
}

func (f fleet) timeOf(scrape int) time.Time {
	return f.first.Add(time.Duration(scrape) * scrapeInterval)
}

// counter returns the name of one of the counters.
func (f fleet) counter(n int) string { return fmt.Sprint("metric_", 1+3*(n%((f.metrics+1)/3))) }

// value is the same for every server.
func (f fleet) value(series, scrape int) float64 {
	x := (uint64(series)<<32 | uint64(scrape)) * 0x9e3779b97f4a7c15
	noise := int((x ^ x>>29) * 0xbf58476d1ce4e5b9 >> 58)
	return [...]float64{float64(series % 100), float64(100*scrape*(1+series%2) + noise), float64(500+noise) / 10}[series/2%f.metrics%3]
}

// request returns the body with some scrapes of the batch of series that starts at from. It appends
// bytes directly, because the client shares the processors with the server.
func (f fleet) request(from int, scrapes ...int) []byte {
	const seriesTag, sampleTag, valueTag, timeTag = 1<<3 | 2, 2<<3 | 2, 1<<3 | 1, 2 << 3
	body := make([]byte, 0, fleetBatch*(len(f.labels[from])+32+20*len(scrapes)))
	var samples []byte
	for i := from; i < min(from+fleetBatch, len(f.labels)); i++ {
		samples = samples[:0]
		for _, scrape := range scrapes {
			at := len(samples)
			samples = binary.LittleEndian.AppendUint64(append(samples, sampleTag, 0, valueTag), math.Float64bits(f.value(i, scrape)))
			samples = binary.AppendUvarint(append(samples, timeTag), uint64(f.first.UnixMilli()+int64(scrape)*scrapeInterval.Milliseconds()))
			samples[at+1] = byte(len(samples) - at - 2)
		}
		body = binary.AppendUvarint(append(body, seriesTag), uint64(len(f.labels[i])+len(samples)))
		body = append(append(body, f.labels[i]...), samples...)
	}
	return snappy.Encode(nil, body)
}

// write sends some scrapes of all series. It waits for all requests, so the samples of each series arrive in order.
func (f fleet) write(t *testing.T, url string, scrapes ...int) {
	var senders errgroup.Group
	senders.SetLimit(fleetSenders)
	for from := 0; from < len(f.labels); from += fleetBatch {
		senders.Go(func() error {
			_, err := fetch(t.Context(), url, f.request(from, scrapes...))
			return err
		})
	}
	require.NoError(t, senders.Wait())
}

// send writes the first scrapes one by one. It returns the time of the first, in which all series are
// new, and that of the others.
func (f fleet) send(t *testing.T, url string, scrapes int) (first, others time.Duration) {
	began := time.Now()
	f.write(t, url, 0)
	first = time.Since(began)
	for scrape := 1; scrape < scrapes; scrape++ {
		f.write(t, url, scrape)
	}
	return first, time.Since(began) - first
}

// sendHistory writes every so manieth of the scrapes [from, to), with many in each request.
func (f fleet) sendHistory(t *testing.T, url string, from, to, every int) {
	for ; from < to; from += historyScrapes {
		var scrapes []int
		for scrape := from; scrape < min(from+historyScrapes, to); scrape += every {
			scrapes = append(scrapes, scrape)
		}
		f.write(t, url, scrapes...)
	}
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
