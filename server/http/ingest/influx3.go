package ingest

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/dejaq/fasti/server/protocol/point"
)

// This file has what sets InfluxDB 3's route apart from the older ones: its parameters and escapes, and an error
// body that names each rejected line.

func lineProtocol3(r *http.Request) (format, error) {
	f, err := lineFormat(r, "auto", (*point.Batch).DecodeLines3)
	if err != nil {
		return f, err
	}
	// The parameter no_sync needs no handling: it only allows an answer before the points are durable.
	text := cmp.Or(r.URL.Query().Get("accept_partial"), "true")
	acceptsPartial, err := strconv.ParseBool(text)
	if err != nil {
		return f, refuse(http.StatusBadRequest, "invalid accept_partial %.20q; use true or false", text)
	}
	decode := f.decode
	f.isAtomic, f.decode = !acceptsPartial, func(b *point.Batch, body []byte, now time.Time) error {
		b.ListsLines = true
		return decode(b, body, now)
	}
	return f, nil
}

// linesError is a refusal that has the body with which InfluxDB 3 reports rejected lines.
type linesError struct {
	error
	body map[string]any
}

func (e *linesError) Unwrap() error { return e.error }

type lineError struct {
	Text    string `json:"original_line"`
	Number  int    `json:"line_number"`
	Message string `json:"error_message"`
}

// withLines adds the rejected lines of a request's body to its refusal. There must be at least one.
func withLines(refusal error, rejected []point.RejectedLine, body []byte, isAtomic bool) error {
	slices.SortFunc(rejected, func(a, b point.RejectedLine) int { return a.Number - b.Number })
	lines, number := make([]lineError, len(rejected)), 1
	for i, r := range rejected {
		for ; number < r.Number; number++ {
			_, body, _ = bytes.Cut(body, []byte{'\n'})
		}
		text, _, _ := bytes.Cut(body, []byte{'\n'})
		lines[i] = lineError{fmt.Sprintf("%.200s", bytes.TrimSuffix(text, []byte{'\r'})), r.Number, r.Reason}
	}
	// Client libraries compare these texts.
	if isAtomic {
		return &linesError{refusal, map[string]any{"error": "parsing failed for write_lp endpoint", "data": lines[0]}}
	}
	return &linesError{refusal, map[string]any{"error": "partial write of line protocol occurred", "data": lines}}
}
