package place

import (
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func openFake(t *testing.T, stall time.Duration, handler http.HandlerFunc) Place {
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test")
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	p, err := openS3(t.Context(), "bucket", S3Options{Endpoint: server.URL, Region: "test"}, patience{stall: stall, pause: time.Millisecond, attempts: 20})
	require.NoError(t, err)
	t.Cleanup(p.Close)
	return p
}

// TestTransfersAreRepeated lets a service break off or fall silent in the first answers to each kind of request.
func TestTransfersAreRepeated(t *testing.T) {
	const content = "<ListBucketResult><Contents><Key>data/a</Key><Size>7</Size></Contents></ListBucketResult>"
	for _, stalls := range []bool{false, true} {
		var faults atomic.Int64
		p := openFake(t, 200*time.Millisecond, func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
			w.Header().Set("Content-Length", strconv.Itoa(len(content)))
			if faults.Add(-1) < 0 {
				_, _ = io.WriteString(w, content)
				return
			}
			if r.Method == http.MethodGet {
				_, _ = io.WriteString(w, content[:30])
				_ = http.NewResponseController(w).Flush()
			}
			if stalls {
				<-r.Context().Done()
			}
			panic(http.ErrAbortHandler)
		})
		faults.Store(2)
		data, err := p.Get(t.Context(), "data/a", 1000)
		require.NoError(t, err)
		require.Equal(t, content, string(data))
		faults.Store(2)
		sizes, err := p.List(t.Context(), "data")
		require.NoError(t, err)
		require.Equal(t, map[string]Info{"a": {Size: 7}}, sizes)
		faults.Store(3)
		require.NoError(t, p.Put(t.Context(), "data/a", data))
	}
}

// TestRefusalsAreFinal counts the requests for a file that does not exist.
func TestRefusalsAreFinal(t *testing.T) {
	var requests atomic.Int64
	p := openFake(t, time.Hour, func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		w.WriteHeader(http.StatusNotFound)
	})
	_, err := p.Get(t.Context(), "data/a", 1000)
	require.ErrorIs(t, err, fs.ErrNotExist)
	require.EqualValues(t, 1, requests.Load())
}

// TestListingContinues lets a service break off each listing at its third page, more often than a transfer is repeated.
// A service that lists in another order cannot be continued, and must still yield all files.
func TestListingContinues(t *testing.T) {
	const files = 60
	for _, isOrdered := range []bool{true, false} {
		var pages atomic.Int64
		p := openFake(t, time.Minute, func(w http.ResponseWriter, r *http.Request) {
			query, first := r.URL.Query(), 0
			if after := cmp.Or(query.Get("continuation-token"), query.Get("start-after")); after != "" {
				n, _ := strconv.Atoi(strings.TrimPrefix(after, "data/"))
				first = n + 1
			}
			if page := pages.Add(1); page == 3 || isOrdered && page%3 == 0 {
				_, _ = io.WriteString(w, "<ListBucketResult><Contents>")
				return
			}
			key := first
			if !isOrdered {
				key = files - 1 - first
			}
			_, _ = fmt.Fprintf(w, "<ListBucketResult><Contents><Key>data/%02d</Key></Contents><IsTruncated>%t</IsTruncated>"+
				"<NextContinuationToken>data/%02d</NextContinuationToken></ListBucketResult>", key, first < files-1, first)
		})
		listed, err := p.List(t.Context(), "data")
		require.NoError(t, err)
		require.Len(t, listed, files)
		require.LessOrEqual(t, pages.Load(), int64(files*3/2))
	}
}
