package ingest

import (
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"slices"
	"sync/atomic"

	"github.com/golang/snappy"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/server/prom/sample"
	"github.com/dejaq/fasti/server/protocol/point"
)

const (
	// maxBody bounds the body of a request, both before and after decompression.
	maxBody = 32 << 20
	// maxPooledBytes is the size of the largest request whose buffers are reused.
	maxPooledBytes = 32 << 20
)

// buffers is the memory that one request passes on to another.
type buffers struct {
	body    []byte
	batch   point.Batch
	samples sample.Batch
}

// reservation is one request's share of Options.MaxMemory.
type reservation struct {
	total        *atomic.Int64
	bytes, limit int64
	// charged is what the request has taken from node.
	node    *op.Account
	charged int64
	// advice tells the client how to need less.
	advice string
}

// maxBytes is the limit for one request. It leaves room for small requests.
func (r *reservation) maxBytes() int64 { return r.limit / 4 * 3 }

// grow reserves more memory. It refuses instead of waiting, because requests that each hold a part
// of the memory would wait for each other forever.
func (r *reservation) grow(bytes int) error {
	r.bytes += int64(bytes)
	switch total := r.total.Add(int64(bytes)); {
	case r.bytes > r.maxBytes():
		return refuse(http.StatusRequestEntityTooLarge, "the request needs more than %d MiB of memory; %s", r.maxBytes()>>20, r.advice)
	case total > r.limit:
		return refuse(http.StatusServiceUnavailable, "too many large requests are in progress")
	}
	return r.chargeNode(int64(bytes))
}

// chargeNode takes memory from the budget that all kinds of work share.
func (r *reservation) chargeNode(bytes int64) error {
	if !r.node.Take(bytes) {
		return refuse(http.StatusServiceUnavailable, "other work holds the node's memory; try again, or raise --max-memory")
	}
	r.charged += bytes
	return nil
}

func (r *reservation) release() {
	r.total.Add(-r.bytes)
	r.node.Release(r.charged)
}

func errBodyTooLarge() error {
	return refuse(http.StatusRequestEntityTooLarge, "the body is larger than %d MiB; send smaller batches", maxBody>>20)
}

// readBody returns the decompressed body. It reuses dst, which is empty.
func readBody(r *http.Request, encoding string, dst []byte, memory *reservation) ([]byte, error) {
	if r.ContentLength > maxBody {
		return nil, errBodyTooLarge()
	}
	body := &trackedReader{reader: http.MaxBytesReader(nil, r.Body, maxBody)}
	var err error
	switch encoding {
	case "identity":
		dst, err = readAll(body, dst, r.ContentLength, memory)
	case "gzip":
		var unzipped *gzip.Reader
		if unzipped, err = gzip.NewReader(body); err == nil {
			dst, err = readAll(unzipped, dst, r.ContentLength*4, memory)
		}
	case "snappy":
		dst, err = readSnappy(body, dst, r.ContentLength, memory)
	default:
		return nil, refuse(http.StatusUnsupportedMediaType, "the content encoding %.20q is not supported", encoding)
	}
	_, tooLarge := errors.AsType[*http.MaxBytesError](err)
	refused, isRefused := errors.AsType[*refusal](err)
	switch {
	case tooLarge:
		return nil, errBodyTooLarge()
	case isRefused && refused.Status == http.StatusServiceUnavailable:
		// A sender that is still writing would see a reset connection instead of the request to try again later.
		_, _ = io.Copy(io.Discard, body) // the refusal stands either way
		return dst, err
	case err == nil || isRefused || body.failed:
		return dst, err
	}
	return nil, refuse(http.StatusBadRequest, "failed to decompress the body: %v", err)
}

// trackedReader tells a failed upload, which is worth another attempt, from corrupt content.
type trackedReader struct {
	reader io.Reader
	failed bool
}

func (t *trackedReader) Read(p []byte) (int, error) {
	n, err := t.reader.Read(p)
	t.failed = t.failed || err != nil && !errors.Is(err, io.EOF)
	return n, err
}

// readAll reserves memory as the data arrives, not by what the headers announce. expected, unless
// it is negative, can only make the first step smaller, so that thousands of small requests fit.
func readAll(r io.Reader, dst []byte, expected int64, memory *reservation) ([]byte, error) {
	first := 64 << 10
	if expected >= 0 {
		first = int(min(expected+512, int64(first)))
	}
	for reserved := 0; ; {
		if len(dst) == reserved {
			more := min(max(reserved, first), maxBody+1-reserved)
			if err := memory.grow(more); err != nil {
				return nil, err
			}
			dst, reserved = slices.Grow(dst, more), reserved+more
		}
		n, err := r.Read(dst[len(dst):reserved])
		switch dst = dst[:len(dst)+n]; {
		case len(dst) > maxBody:
			return nil, errBodyTooLarge()
		case errors.Is(err, io.EOF):
			return dst, nil
		case err != nil:
			return nil, err
		}
	}
}

func readSnappy(r io.Reader, dst []byte, length int64, memory *reservation) ([]byte, error) {
	compressed, err := readAll(r, nil, length, memory)
	if err != nil {
		return nil, err
	}
	size, err := snappy.DecodedLen(compressed)
	if err != nil {
		return nil, err
	}
	if size > maxBody {
		return nil, errBodyTooLarge()
	}
	if err := memory.grow(size); err != nil {
		return nil, err
	}
	return snappy.Decode(dst[:cap(dst)], compressed)
}
