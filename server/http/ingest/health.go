package ingest

import (
	"io"
	"net/http"
	"strconv"
)

// ping is the health check of InfluxDB 1. Its verbose form is for load balancers that need a 200.
func (h *Handler) ping(w http.ResponseWriter, r *http.Request) {
	switch isVerbose, _ := strconv.ParseBool(r.URL.Query().Get("verbose")); {
	case !h.opts.IsReady():
		respond(w, errNotReady())
	case isVerbose:
		respondJSON(w, http.StatusOK, map[string]any{"version": influxVersion})
	default:
		respond(w, nil)
	}
}

// health is the health check of InfluxDB 2.
func (h *Handler) health(w http.ResponseWriter, _ *http.Request) {
	code, status, message := http.StatusOK, "pass", "ready for writes"
	if !h.opts.IsReady() {
		code, status, message = http.StatusServiceUnavailable, "fail", errNotReady().Error()
	}
	respondJSON(w, code, map[string]any{"name": "fasti", "status": status, "message": message, "checks": []any{}, "version": influxVersion})
}

// ready is the readiness check of Prometheus.
func (h *Handler) ready(w http.ResponseWriter, _ *http.Request) {
	if !h.opts.IsReady() {
		http.Error(w, errNotReady().Error(), http.StatusServiceUnavailable)
		return
	}
	_, _ = io.WriteString(w, "Fasti is Ready.\n") // fails only if the client has left
}

// healthy is the liveness check of Prometheus.
func healthy(w http.ResponseWriter, _ *http.Request) {
	_, _ = io.WriteString(w, "Fasti is Healthy.\n") // fails only if the client has left
}
