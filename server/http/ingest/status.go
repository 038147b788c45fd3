package ingest

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/dejaq/fasti/server/prom/readapi"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Some clients take the presence of this header as the sign of a working server.
const versionHeader, influxVersion = "X-Influxdb-Version", "1.8-fasti"

// refusal is an error that has its HTTP status.
type refusal = readapi.Refusal

func setRefusalHeaders(header http.Header, r *refusal) {
	switch r.Status {
	case http.StatusUnauthorized:
		header.Set("WWW-Authenticate", `Basic realm="fasti", charset="UTF-8"`)
	case http.StatusServiceUnavailable:
		header.Set("Retry-After", "1")
	}
}

func refuse(status int, format string, args ...any) error {
	return &refusal{Status: status, Message: fmt.Sprintf(format, args...)}
}

func errNotReady() error {
	return refuse(http.StatusServiceUnavailable, "this node cannot run statements at the moment")
}

// asRefusal chooses the status of an error. An unknown error is 503, so the sender keeps its points.
func asRefusal(err error) *refusal {
	if r, ok := errors.AsType[*refusal](err); ok {
		return r
	}
	e, ok := errors.AsType[*sqlerr.Error](err)
	switch {
	case !ok:
		return &refusal{Status: http.StatusServiceUnavailable, Message: err.Error()}
	case e.Code == sqlerr.InvalidPassword || e.Code == sqlerr.InvalidAuthorization:
		return &refusal{Status: http.StatusUnauthorized, Message: e.Message}
	case e.Code == sqlerr.InsufficientPrivilege:
		return &refusal{Status: http.StatusForbidden, Message: e.Message}
	}
	return &refusal{Status: http.StatusServiceUnavailable, Message: fmt.Sprintf("%s (SQLSTATE %s)", e.Message, e.Code)}
}

// respond answers a request and returns the status.
func respond(w http.ResponseWriter, err error) int {
	header := w.Header()
	if err == nil {
		header.Set(versionHeader, influxVersion)
		w.WriteHeader(http.StatusNoContent)
		return http.StatusNoContent
	}
	r := asRefusal(err)
	setRefusalHeaders(header, r)
	if lines, ok := errors.AsType[*linesError](err); ok {
		respondJSON(w, r.Status, lines.body)
		return r.Status
	}
	code := "invalid"
	switch r.Status {
	case http.StatusUnauthorized:
		code = "unauthorized"
	case http.StatusForbidden:
		code = "forbidden"
	case http.StatusNotFound:
		code = "not found"
	case http.StatusConflict:
		code = "conflict"
	case http.StatusRequestEntityTooLarge:
		code = "request too large"
	case http.StatusUnsupportedMediaType:
		code = "unsupported media type"
	case http.StatusServiceUnavailable:
		code = "unavailable"
	}
	// Clients of InfluxDB 1 read "error", and those of InfluxDB 2 read "code" and "message".
	respondJSON(w, r.Status, map[string]any{"error": r.Message, "code": code, "message": r.Message})
	return r.Status
}

func respondJSON(w http.ResponseWriter, status int, body map[string]any) {
	header := w.Header()
	header.Set(versionHeader, influxVersion)
	header.Set("Content-Type", "application/json")
	header.Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // fails only if the client has left
}
