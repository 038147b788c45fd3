package query

import (
	"fmt"
	"math"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/dejaq/fasti/server/prom/sample"
)

const (
	// maxQueryBytes bounds the text of a query or a selector. A dashboard's variable that is set to all its
	// values becomes one long string.
	maxQueryBytes = 1 << 20
	// maxSyntaxBytes bounds the text outside strings, and with it the depth of the nesting.
	maxSyntaxBytes = 16 << 10
	// regexpFactor estimates the memory for compiling one byte of a regular expression.
	regexpFactor = 128
)

// farYear matches a time in a year that RFC 3339 cannot have. Prometheus writes two of them for "no bound".
var farYear = regexp.MustCompile(`^(-\d{4,}|\+?\d{5,})-\d\d-\d\dT[\d:.]+Z$`)

// params reads the parameters of a request, and keeps the first error.
type params struct {
	url.Values
	err error
}

// badData is an error in the parameters.
type badData string

func (e badData) Error() string { return string(e) }

func (p *params) fail(name, format string, args ...any) {
	if p.err == nil {
		p.err = badData(fmt.Sprintf("invalid parameter %q: ", name) + fmt.Sprintf(format, args...))
	}
}

func (p *params) require(names ...string) {
	for _, name := range names {
		if p.Get(name) == "" {
			p.fail(name, "it is missing")
		}
	}
}

// time reads Unix seconds or RFC 3339. Times outside the range of samples move to its ends.
func (p *params) time(name string, otherwise time.Time) time.Time {
	text := p.Get(name)
	if text == "" {
		return otherwise
	}
	seconds, err := strconv.ParseFloat(text, 64)
	if t, dateErr := time.Parse(time.RFC3339Nano, text); dateErr == nil {
		seconds = float64(t.UnixMilli()) / 1000
	} else if err != nil && farYear.MatchString(text) {
		if seconds = math.Inf(1); text[0] == '-' {
			seconds = math.Inf(-1)
		}
	} else if err != nil || math.IsNaN(seconds) {
		p.fail(name, "cannot parse %.100q to a valid timestamp", text)
		return otherwise
	}
	return time.UnixMilli(int64(min(max(math.Round(seconds*1000), -sample.MaxTime), sample.MaxTime)))
}

func (p *params) timeRange() (start, end time.Time) {
	start, end = p.time("start", time.UnixMilli(-sample.MaxTime)), p.time("end", time.UnixMilli(sample.MaxTime))
	if end.Before(start) {
		p.fail("end", "end timestamp must not be before start time")
	}
	return start, end
}

// duration reads seconds or a text such as 5m.
func (p *params) duration(name string, otherwise time.Duration) time.Duration {
	text := p.Get(name)
	if text == "" {
		return otherwise
	}
	if seconds, err := strconv.ParseFloat(text, 64); err == nil && seconds >= 0.001 && seconds < sample.MaxTime/1000 {
		return time.Duration(math.Round(seconds*1000)) * time.Millisecond
	}
	if d, err := model.ParseDuration(text); err == nil && d > 0 {
		return time.Duration(d)
	}
	p.fail(name, "cannot parse %.100q to a duration of at least 1ms", text)
	return otherwise
}

// limit returns the most elements that the client wants.
func (p *params) limit() int {
	n, err := strconv.Atoi(p.Get("limit"))
	if err != nil && p.Get("limit") != "" {
		p.fail("limit", "it must be an integer")
	}
	if n <= 0 {
		return math.MaxInt
	}
	return n
}

func (p *params) checkLength(name, text string) bool {
	if len(text) > maxQueryBytes {
		p.fail(name, "it exceeds the limit of %d bytes", maxQueryBytes)
	} else if len(text) > maxSyntaxBytes && len(text)-stringBytes(text) > maxSyntaxBytes {
		p.fail(name, "outside its strings, it exceeds the limit of %d bytes", maxSyntaxBytes)
	}
	return p.err == nil
}

// stringBytes returns the length of the strings in a query, up to its first error.
func stringBytes(text string) (length int) {
	var item parser.Item
	for lexer := parser.Lex(text); item.Typ != parser.EOF && item.Typ != parser.ERROR; {
		if lexer.NextItem(&item); item.Typ == parser.STRING {
			length += len(item.Val)
		}
	}
	return length
}

func (p *params) selectors() (selectors [][]*labels.Matcher) {
	const name = "match[]"
	for _, text := range p.Values[name] {
		if !p.checkLength(name, text) {
			return nil
		}
		matchers, err := parser.NewParser(parser.Options{}).ParseMetricSelector(text)
		if err != nil {
			p.fail(name, "%v", err)
		} else if !slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return !m.Matches("") }) {
			p.fail(name, "it must contain at least one non-empty matcher")
		}
		selectors = append(selectors, matchers)
	}
	return selectors
}
