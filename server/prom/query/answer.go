package query

import (
	"bufio"
	"encoding/json"
	"io"
	"math"
	"strconv"

	"github.com/prometheus/prometheus/promql"
)

// answer is the result of a request that has succeeded.
type answer struct {
	// data is a promql.Matrix, or anything that encoding/json writes in the API's form.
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

func (a *answer) write(w io.Writer) error {
	out := &output{w: bufio.NewWriterSize(w, 16<<10)}
	out.text(`{"status":"success","data":`)
	if m, ok := a.data.(promql.Matrix); ok {
		out.matrix(m)
	} else {
		out.value(a.data)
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
	return out.w.Flush()
}

// output writes JSON until its first error.
type output struct {
	w   *bufio.Writer
	err error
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

// matrix streams its points, because encoding/json would hold the text of millions in memory.
func (o *output) matrix(m promql.Matrix) {
	o.text(`{"resultType":"matrix","result":[`)
	for i, s := range m {
		if i > 0 {
			o.text(",")
		}
		o.text(`{"metric":`)
		o.value(s.Metric)
		o.text(`,"values":[`)
		for k, p := range s.Floats {
			b, notation := o.w.AvailableBuffer(), byte('f')
			if k > 0 {
				b = append(b, ',')
			}
			if size := math.Abs(p.F); size != 0 && (size < 1e-6 || size >= 1e21) {
				notation = 'e'
			}
			b = strconv.AppendFloat(append(b, '['), float64(p.T)/1000, 'f', -1, 64)
			b = strconv.AppendFloat(append(b, `,"`...), p.F, notation, -1, 64)
			o.bytes(append(b, `"]`...))
		}
		o.text("]}")
	}
	o.text("]}")
}
