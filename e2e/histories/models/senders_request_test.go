package models

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/golang/snappy"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/server/prom/sample/sampletest"
)

// route is the path of a write request.
type route string

const (
	lineProtocol        route = "/write"
	remoteWriteToTables route = "/api/v1/write"
	remoteWrite         route = "/prometheus/api/v1/write"
	otlp                route = "/prometheus/api/v1/otlp/v1/metrics"
)

// request has points of one origin, and so many lines that are no points.
type request struct {
	route     route
	points    []sentPoint
	malformed int
}

// answer is the response to a request. rejected counts the points that it reports as not stored.
type answer struct {
	status, rejected int
	text             string
}

var rejectedCount = regexp.MustCompile(`(?:dropped=|"rejectedDataPoints":")(\d+)`)

// line returns a point in line protocol. The field note is a string.
func (p sentPoint) line() string {
	series, value := p.measurement, strconv.Itoa(p.value)
	for _, name := range slices.Sorted(maps.Keys(p.tags)) {
		series += "," + name + "=" + p.tags[name]
	}
	if p.field == "note" {
		value = strconv.Quote(value)
	}
	return fmt.Sprintf("%s %s=%s %d\n", series, p.field, value, p.second)
}

// encode returns the parameters, the content type and the body of a request.
func (r request) encode() (parameters, contentType, body string) {
	var parts []string
	for _, p := range r.points {
		labels, attributes := []string{"__name__", p.measurement}, []string{}
		for _, name := range slices.Sorted(maps.Keys(p.tags)) {
			labels, attributes = append(labels, name, p.tags[name]), append(attributes, attribute(name, p.tags[name]))
		}
		switch r.route {
		case lineProtocol:
			parts = append(parts, p.line())
		case remoteWrite, remoteWriteToTables:
			parts = append(parts, sampletest.Series(p.second*1000, float64(p.value), labels...))
		case otlp:
			parts = append(parts, fmt.Sprintf(`{"attributes":[%s],"timeUnixNano":"%d","asInt":"%d"}`, strings.Join(attributes, ","), p.second*1e9, p.value))
		}
	}
	origin, body := r.points[0].origin, strings.Join(parts, "")
	switch r.route {
	case lineProtocol:
		return "&precision=s&db=" + origin, "text/plain", body + strings.Repeat("nonsense\n", r.malformed)
	case remoteWriteToTables:
		parameters = "&db=" + origin
	case otlp:
		return "", "application/json", fmt.Sprintf(`{"resourceMetrics":[{"resource":{"attributes":[%s,%s]},"scopeMetrics":[{"metrics":[{"name":"up","gauge":{"dataPoints":[%s]}}]}]}]}`,
			attribute("service.name", "shop"), attribute("deployment.environment.name", origin), strings.Join(parts, ","))
	case remoteWrite:
	}
	return parameters, "application/x-protobuf", string(snappy.Encode(nil, []byte(body)))
}

func attribute(key, value string) string {
	return fmt.Sprintf(`{"key":%q,"value":{"stringValue":%q}}`, key, value)
}

// post sends a request. In a cluster it repeats one that has met a temporary failure, such as a leader that moves.
func (s *senders) post(r request) answer {
	for began := time.Now(); ; fastitest.PollPause(began) {
		a := s.postOnce(r)
		if a.status != http.StatusServiceUnavailable || len(s.cluster.Nodes) == 1 || strings.Contains(a.text, "max_size") && len(s.full) > 0 ||
			time.Since(began) > time.Minute {
			return a
		}
	}
}

func (s *senders) postOnce(r request) (a answer) {
	parameters, contentType, body := r.encode()
	url := "http://" + s.server().HTTP + string(r.route) + "?u=sender" + parameters
	request, err := http.NewRequestWithContext(s.t.Context(), http.MethodPost, url, strings.NewReader(body))
	require.NoError(s, err)
	request.Header.Set("Content-Type", contentType)
	request.Close = true // a kept connection would not survive a restart
	response, err := http.DefaultClient.Do(request)
	require.NoError(s, err)
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	require.NoError(s, err)

	a.status, a.text = response.StatusCode, strings.TrimSpace(string(text))
	if count := rejectedCount.FindStringSubmatch(a.text); count != nil {
		a.rejected, err = strconv.Atoi(count[1])
		require.NoError(s, err)
	}
	var lines strings.Builder
	for _, p := range r.points {
		lines.WriteString("--   " + p.line())
	}
	s.logf("-- POST %s from %q, with %d malformed lines:\n%s--   %d, %d rejected", r.route, r.points[0].origin, r.malformed, &lines, a.status, a.rejected)
	return a
}
