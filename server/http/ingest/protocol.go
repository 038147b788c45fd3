package ingest

import (
	"cmp"
	"mime"
	"net/http"
	"strings"
	"time"

	"github.com/dejaq/fasti/server/protocol/point"
)

// format says how to read the body of one request.
type format struct {
	// encoding is the compression, named as in Content-Encoding.
	encoding string
	decode   func(b *point.Batch, body []byte, now time.Time) error
	// isAtomic says that all points are to be stored or none.
	isAtomic bool
}

// protocol returns the format that the headers and parameters of a request ask for.
type protocol func(*http.Request) (format, error)

// precisions has the names that any version of InfluxDB takes.
var precisions = map[string]time.Duration{
	"auto": point.AutoPrecision, "n": time.Nanosecond, "ns": time.Nanosecond, "nanosecond": time.Nanosecond,
	"u": time.Microsecond, "us": time.Microsecond, "µ": time.Microsecond, "µs": time.Microsecond, "microsecond": time.Microsecond,
	"ms": time.Millisecond, "millisecond": time.Millisecond, "s": time.Second, "second": time.Second, "m": time.Minute, "h": time.Hour,
}

func lineProtocol(r *http.Request) (format, error) {
	return lineFormat(r, "ns", (*point.Batch).DecodeLines)
}

func lineFormat(r *http.Request, defaultPrecision string, decode func(*point.Batch, []byte, time.Duration, time.Time) error) (format, error) {
	name := cmp.Or(r.URL.Query().Get("precision"), defaultPrecision)
	precision, ok := precisions[name]
	if !ok {
		return format{}, refuse(http.StatusBadRequest, "invalid precision %.20q; use ns, us, ms, s, m, h or auto", name)
	}
	return format{
		encoding: contentEncoding(r, "identity"),
		decode:   func(b *point.Batch, body []byte, now time.Time) error { return decode(b, body, precision, now) },
	}, nil
}

func remoteWrite(r *http.Request) (format, error) {
	// A message of version 2 would decode as an empty one of version 1, and its samples would be lost.
	_, params, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if message := params["proto"]; message != "" && message != "prometheus.WriteRequest" {
		return format{}, refuse(http.StatusUnsupportedMediaType, "the message %.100q is not supported; send prometheus.WriteRequest", message)
	}
	decode := func(b *point.Batch, body []byte, _ time.Time) error { return b.DecodeRemoteWrite(body) }
	return format{encoding: contentEncoding(r, "snappy"), decode: decode}, nil
}

func contentEncoding(r *http.Request, otherwise string) string {
	return cmp.Or(strings.ToLower(r.Header.Get("Content-Encoding")), otherwise)
}

// destination returns the names that a request gives for its database and its retention policy.
func destination(r *http.Request) (namespace, policy string) {
	query := r.URL.Query()
	namespace, policy, _ = strings.Cut(query.Get("bucket"), "/")
	return cmp.Or(query.Get("db"), namespace), cmp.Or(query.Get("rp"), policy)
}
