package toolkit

import (
	"math"
	"strings"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value/summary"
)

// statsAccessors returns the accessors of stats_agg by name.
func statsAccessors() map[string]accessor[summary.Stats] {
	line := func(f func(summary.Line) (float64, bool)) accessor[summary.Stats] {
		return func(s summary.Stats, _ call) (vector.Datum, error) { return float(f(s.Line())) }
	}
	all := map[string]accessor[summary.Stats]{
		"num_vals":            func(s summary.Stats, _ call) (vector.Datum, error) { return integer(s.N) },
		"slope":               line(summary.Line.Slope),
		"intercept":           line(summary.Line.Intercept),
		"x_intercept":         line(summary.Line.XIntercept),
		"corr":                line(summary.Line.Correlation),
		"determination_coeff": line(summary.Line.Determination),
		"covariance":          byMethod(func(s summary.Stats, n float64) float64 { return s.Sxy / n }),
	}
	for _, suffix := range []string{"", "_x", "_y"} {
		variable := func(s summary.Stats) summary.Moments {
			if suffix == "_y" {
				return s.Y
			}
			return s.X
		}
		spread := func(f func(m summary.Moments, n float64) float64) accessor[summary.Stats] {
			return byMethod(func(s summary.Stats, n float64) float64 { return f(variable(s), n) })
		}
		all["sum"+suffix] = func(s summary.Stats, _ call) (vector.Datum, error) { return float(variable(s).Sum, s.N > 0) }
		all["average"+suffix] = func(s summary.Stats, _ call) (vector.Datum, error) {
			return float(variable(s).Sum/float64(s.N), s.N > 0)
		}
		all["variance"+suffix] = spread(func(m summary.Moments, n float64) float64 { return m.M2 / n })
		all["stddev"+suffix] = spread(func(m summary.Moments, n float64) float64 { return math.Sqrt(m.M2 / n) })
		all["skewness"+suffix] = spread(func(m summary.Moments, n float64) float64 { return m.M3 / m.M2 / math.Sqrt(m.M2/n) })
		all["kurtosis"+suffix] = spread(func(m summary.Moments, n float64) float64 { return m.M4 / m.M2 / (m.M2 / n) })
	}
	return all
}

// byMethod makes an accessor whose second argument chooses the divisor n: the number of values for
// a population, and one less for a sample. The result is NULL if n is not positive.
func byMethod(f func(s summary.Stats, n float64) float64) accessor[summary.Stats] {
	return func(s summary.Stats, c call) (vector.Datum, error) {
		n := float64(s.N)
		switch method := c.arg(1).S; strings.ToLower(strings.TrimSpace(method)) {
		case "population", "pop":
		case "sample", "samp":
			n--
		default:
			return vector.NullDatum, sqlerr.New(sqlerr.InvalidParameterValue, "unknown analysis method \"%s\"", method).
				WithHint("Use 'population' or 'sample'.")
		}
		return float(f(s, n), n > 0)
	}
}
