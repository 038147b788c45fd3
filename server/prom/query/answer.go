package query

import (
	"bufio"
	"encoding/json"
	"io"
	"math"
	"net/http"
	"strconv"
	"sync"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
)

// answer is the result of a request that has succeeded.
type answer struct {
	// data is a promql.Matrix or Vector, or anything that encoding/json writes in the API's form.
	data            any
	warnings, infos []string
}

// truncate applies a client's limit. It never returns nil, which would be null in JSON.
func truncate[S ~[]E, E any](a *answer, list S, limit int) S {
	if list == nil {
		return S{}
	}
	if len(list) > limit {
		a.warnings = append(a.warnings, "results truncated due to limit")
		return list[:limit]
	}
	return list
}

var spareWriters = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, 64<<10) }}

func (a *answer) write(w io.Writer) error {
	out := &output{w: spareWriters.Get().(*bufio.Writer)} //nolint:errcheck // the pool holds only this type
	body := &countingWriter{Writer: w}
	out.w.Reset(body)
	defer func() {
		out.w.Reset(nil)
		spareWriters.Put(out.w)
	}()
	out.text(`{"status":"success","data":`)
	switch data := a.data.(type) {
	case promql.Matrix:
		out.matrix(data)
	case promql.Vector:
		out.vector(data)
	case []labels.Labels:
		out.series(data)
	default:
		out.value(data)
	}
	if len(a.warnings) > 0 {
		out.text(`,"warnings":`)
		out.value(a.warnings)
	}
	if len(a.infos) > 0 {
		out.text(`,"infos":`)
		out.value(a.infos)
	}
	if out.text("}"); out.err != nil {
		return out.err
	}
	// A known length saves a short answer the separate packet that ends a chunked one.
	if response, ok := w.(http.ResponseWriter); ok && body.writes == 0 {
		response.Header().Set("Content-Length", strconv.Itoa(out.w.Buffered()))
	}
	return out.w.Flush()
}

type countingWriter struct {
	io.Writer
	writes int
}

func (c *countingWriter) Write(b []byte) (int, error) {
	c.writes++
	return c.Writer.Write(b)
}

// output writes JSON until its first error.
type output struct {
	w   *bufio.Writer
	err error
	// thousands is the last time in thousands of seconds, and prefix has its digits.
	thousands int64
	prefix    []byte
}

func (o *output) text(s string) { o.bytes(append(o.w.AvailableBuffer(), s...)) }

func (o *output) bytes(b []byte) {
	if o.err == nil {
		_, o.err = o.w.Write(b)
	}
}

func (o *output) value(v any) {
	b, err := json.Marshal(v)
	if err != nil {
		o.err = err
	}
	o.bytes(b)
}

// labels is value without the map that encoding/json would build and sort.
func (o *output) labels(all labels.Labels) {
	o.text("{")
	separator := ""
	all.Range(func(l labels.Label) {
		o.quoted(separator, l.Name)
		o.quoted(":", l.Value)
		separator = ","
	})
	o.text("}")
}

// quoted writes a prefix and a string, and leaves any escaping to encoding/json.
func (o *output) quoted(prefix, s string) {
	for i := range len(s) {
		if c := s[i]; c < ' ' || c > '~' || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' {
			o.text(prefix)
			o.value(s)
			return
		}
	}
	b := append(append(o.w.AvailableBuffer(), prefix...), '"')
	o.bytes(append(append(b, s...), '"'))
}

func (o *output) series(list []labels.Labels) {
	o.text("[")
	for i, l := range list {
		if i > 0 {
			o.text(",")
		}
		o.labels(l)
	}
	o.text("]")
}

// vector streams its samples, because their labels can be long.
func (o *output) vector(v promql.Vector) {
	o.text(`{"resultType":"vector","result":[`)
	for i, s := range v {
		if i > 0 {
			o.text(",")
		}
		if s.H != nil {
			o.value(s)
			continue
		}
		o.text(`{"metric":`)
		o.labels(s.Metric)
		b := appendNumber(append(o.w.AvailableBuffer(), `,"value":[`...), float64(s.T)/1000)
		o.bytes(append(strconv.AppendFloat(append(b, `,"`...), s.F, 'f', -1, 64), `"]}`...))
	}
	o.text("]}")
}

// matrix streams its points, because encoding/json would hold the text of millions in memory.
func (o *output) matrix(m promql.Matrix) {
	o.text(`{"resultType":"matrix","result":[`)
	for i, s := range m {
		if i > 0 {
			o.text(",")
		}
		o.text(`{"metric":`)
		o.labels(s.Metric)
		o.floats(s.Floats)
		o.histograms(s.Histograms)
		o.text("}")
	}
	o.text("]}")
}

func (o *output) floats(points []promql.FPoint) {
	if len(points) == 0 {
		return
	}
	o.text(`,"values":[`)
	number := make([]byte, 0, 32)
	for k, p := range points {
		b := o.w.AvailableBuffer()
		if k > 0 {
			b = append(b, ',')
		}
		b = o.appendTime(append(b, '['), p.T)
		if k == 0 || math.Float64bits(p.F) != math.Float64bits(points[k-1].F) { // many series are constant
			number = appendNumber(number[:0], p.F)
		}
		b = append(append(b, `,"`...), number...)
		o.bytes(append(b, `"]`...))
	}
	o.text("]")
}

// appendTime formats a time as seconds. Those of neighbouring steps mostly differ only in their last three digits.
func (o *output) appendTime(b []byte, millis int64) []byte {
	seconds := millis / 1000
	if millis%1000 != 0 || seconds < 1000 || millis >= 1<<53 {
		return appendNumber(b, float64(millis)/1000)
	}
	if thousands := seconds / 1000; thousands != o.thousands {
		o.thousands, o.prefix = thousands, strconv.AppendInt(o.prefix[:0], thousands, 10)
	}
	rest := uint32(seconds % 1000)
	return append(append(b, o.prefix...), byte('0'+rest/100), byte('0'+rest/10%10), byte('0'+rest%10))
}

func (o *output) histograms(points []promql.HPoint) {
	if len(points) == 0 {
		return
	}
	o.text(`,"histograms":[`)
	for k, p := range points {
		if k > 0 {
			o.text(",")
		}
		o.value(p)
	}
	o.text("]")
}

// appendNumber formats a number as Prometheus does.
func appendNumber(b []byte, f float64) []byte {
	switch size := math.Abs(f); {
	case size >= 1 && size < 1<<53 && f == math.Trunc(f): // most times and values, and much faster
		return strconv.AppendInt(b, int64(f), 10)
	case size != 0 && (size < 1e-6 || size >= 1e21):
		return strconv.AppendFloat(b, f, 'e', -1, 64)
	}
	return strconv.AppendFloat(b, f, 'f', -1, 64)
}
