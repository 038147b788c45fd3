package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

const (
	maxBodyBytes = 1 << 20
	maxNameBytes = 200
	defaultLease = 30 * time.Second
)

// routes returns the broker's own mux. http.DefaultServeMux would also serve the debugging pages
// that Fasti's dependencies register.
func routes(q *queue) *http.ServeMux {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /topics/{topic}", func(w http.ResponseWriter, r *http.Request) {
		topic, topicErr := name(r, "topic")
		delay, delayErr := duration(r, "delay", 0)
		body, bodyErr := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBodyBytes))
		if refuse(w, topicErr, delayErr, bodyErr, checkText("body", string(body), maxBodyBytes)) {
			return
		}
		id, err := q.produce(r.Context(), topic, string(body), delay)
		reply(w, map[string]string{"id": id}, err)
	})
	mux.HandleFunc("POST /topics/{topic}/leases", func(w http.ResponseWriter, r *http.Request) {
		topic, topicErr := name(r, "topic")
		length, lengthErr := duration(r, "lease", defaultLease)
		wait, waitErr := duration(r, "wait", 0)
		if refuse(w, topicErr, lengthErr, waitErr) {
			return
		}
		messages, err := q.awaitLease(r.Context(), topic, length, wait)
		reply(w, messages, err)
	})
	mux.HandleFunc("DELETE /messages/{id}", func(w http.ResponseWriter, r *http.Request) {
		id, idErr := name(r, "id")
		version, versionErr := strconv.ParseInt(r.URL.Query().Get("version"), 10, 32)
		if versionErr != nil {
			versionErr = errors.New("version must be the number that the lease returned")
		}
		if refuse(w, idErr, versionErr) {
			return
		}
		deleted, err := q.acknowledge(r.Context(), id, int32(version))
		if err == nil && !deleted {
			http.Error(w, "the message is gone, or another consumer has leased it", http.StatusConflict)
			return
		}
		reply(w, map[string]string{"id": id}, err)
	})
	return mux
}

func name(r *http.Request, wildcard string) (string, error) {
	text := r.PathValue(wildcard)
	return text, checkText(wildcard, text, maxNameBytes)
}

// checkText refuses what a column of type text cannot hold.
func checkText(what, text string, maxBytes int) error {
	if len(text) > maxBytes || !utf8.ValidString(text) || strings.ContainsRune(text, 0) {
		return fmt.Errorf("%s must be UTF-8 text of at most %d bytes, without NUL", what, maxBytes)
	}
	return nil
}

func duration(r *http.Request, parameter string, fallback time.Duration) (time.Duration, error) {
	text := r.URL.Query().Get(parameter)
	if text == "" {
		return fallback, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 {
		return 0, fmt.Errorf("%s must be a duration such as 30s", parameter)
	}
	return d, nil
}

// refuse answers with 400 and reports true if any of errs is not nil.
func refuse(w http.ResponseWriter, errs ...error) bool {
	err := errors.Join(errs...)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	}
	return err != nil
}

func reply(w http.ResponseWriter, result any, err error) {
	if err != nil {
		slog.Warn("failed to serve a request", slog.Any("error", err))
		http.Error(w, "the request has failed; try again", http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(result) // the client has gone; its lease ends by itself
}
