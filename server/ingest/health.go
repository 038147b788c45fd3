package ingest

import (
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
