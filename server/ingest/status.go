package ingest

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// Some clients take the presence of this header as the sign of a working server.
const versionHeader, influxVersion = "X-Influxdb-Version", "1.8-fasti"

// refusal is an error that has its HTTP status.
type refusal struct {
	status  int
	message string
}

func (r *refusal) Error() string { return r.message }

func (r *refusal) setHeaders(header http.Header) {
	switch r.status {
	case http.StatusUnauthorized:
		header.Set("WWW-Authenticate", `Basic realm="fasti", charset="UTF-8"`)
	case http.StatusServiceUnavailable:
		header.Set("Retry-After", "1")
	}
}

func refuse(status int, format string, args ...any) error {
	return &refusal{status, fmt.Sprintf(format, args...)}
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
		return &refusal{http.StatusServiceUnavailable, err.Error()}
	case e.Code == sqlerr.InvalidPassword || e.Code == sqlerr.InvalidAuthorization:
		return &refusal{http.StatusUnauthorized, e.Message}
	case e.Code == sqlerr.InsufficientPrivilege:
		return &refusal{http.StatusForbidden, e.Message}
	}
	return &refusal{http.StatusServiceUnavailable, fmt.Sprintf("%s (SQLSTATE %s)", e.Message, e.Code)}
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
	r.setHeaders(header)
	code := "invalid"
	switch r.status {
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
	respondJSON(w, r.status, map[string]any{"error": r.message, "code": code, "message": r.message})
	return r.status
}

func respondJSON(w http.ResponseWriter, status int, body map[string]any) {
	header := w.Header()
	header.Set(versionHeader, influxVersion)
	header.Set("Content-Type", "application/json")
	header.Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // fails only if the client has left
}
