package main

import (
	"cmp"
	"crypto/rand"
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

	"github.com/jackc/pgx/v5/pgtype"
)

const (
	maxBodyBytes = 1 << 20
	maxNameBytes = 200
	maxTopics    = leaseSize
	defaultLease = 30 * time.Second
)

// routes returns the broker's own mux. http.DefaultServeMux would also serve the debugging pages
// that Fasti's dependencies register.
func routes(q *queue) *http.ServeMux {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /topics/{topic}", q.produce)
	mux.HandleFunc("POST /topics/{topic}/leases", q.lease)
	mux.HandleFunc("POST /leases", q.lease)
	mux.HandleFunc("DELETE /messages/{id}", func(w http.ResponseWriter, r *http.Request) {
		if id, v, ok := leaseOf(w, r, "id"); ok {
			q.finish(w, r, acknowledgeSQL, id, v)
		}
	})
	mux.HandleFunc("POST /messages/{id}/failures", func(w http.ResponseWriter, r *http.Request) {
		if id, v, ok := leaseOf(w, r, "id"); ok {
			q.finish(w, r, failSQL, id, v, firstPause)
		}
	})
	mux.HandleFunc("POST /topics/{topic}/keys/{key}", q.produce)
	mux.HandleFunc("POST /topics/{topic}/key-leases", q.leaseKeys)
	mux.HandleFunc("DELETE /topics/{topic}/keys/{key}", func(w http.ResponseWriter, r *http.Request) {
		topic, err := name(r, "topic")
		if refuse(w, err) {
			return
		}
		if key, v, ok := leaseOf(w, r, "key"); ok {
			q.finish(w, r, acknowledgeKeySQL, topic, key, v)
		}
	})
	return mux
}

func (q *queue) produce(w http.ResponseWriter, r *http.Request) {
	topic, topicErr := name(r, "topic")
	key, keyErr := name(r, "key")
	id := cmp.Or(r.URL.Query().Get("id"), rand.Text())
	delay, delayErr := duration(r, "delay", 0)
	every, everyErr := duration(r, "every", 0)
	if key != "" && delay+every != 0 {
		keyErr = errors.New("a message with a key takes neither delay nor every")
	}
	body, bodyErr := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBodyBytes))
	if refuse(w, topicErr, keyErr, checkText("id", id, maxNameBytes), delayErr, everyErr, bodyErr, checkText("body", string(body), maxBodyBytes)) {
		return
	}
	sql, rest := sendSQL, []any{delay, pgtype.Interval{Microseconds: max(every.Microseconds(), 1), Valid: every > 0}}
	if key != "" {
		sql, rest = sendOrderedSQL, []any{key}
	}
	_, err := q.change(r.Context(), sql, append([]any{id, topic, string(body)}, rest...)...) // a repeat changes nothing
	reply(w, map[string]string{"id": id}, err)
}

func (q *queue) lease(w http.ResponseWriter, r *http.Request) {
	topics := r.URL.Query()["topic"]
	if topic := r.PathValue("topic"); topic != "" {
		topics = []string{topic}
	}
	length, lengthErr := duration(r, "lease", defaultLease)
	wait, waitErr := duration(r, "wait", 0)
	errs := []error{lengthErr, waitErr}
	for _, topic := range topics {
		errs = append(errs, checkText("topic", topic, maxNameBytes))
	}
	if len(topics) == 0 || len(topics) > maxTopics {
		errs = append(errs, fmt.Errorf("a lease needs 1 to %d topics", maxTopics))
	}
	if refuse(w, errs...) {
		return
	}
	messages, err := awaitLease[message](r.Context(), q, topics, wait, leaseSQL, topics, leaseSize/len(topics), length)
	reply(w, messages, err)
}

func (q *queue) leaseKeys(w http.ResponseWriter, r *http.Request) {
	topic, topicErr := name(r, "topic")
	length, lengthErr := duration(r, "lease", defaultLease)
	wait, waitErr := duration(r, "wait", 0)
	if refuse(w, topicErr, lengthErr, waitErr) {
		return
	}
	messages, err := awaitLease[keyMessage](r.Context(), q, []string{topic}, wait, leaseKeysSQL, topic, leaseSize, length)
	reply(w, messages, err)
}

// leaseOf returns the ID or key that a request names, and the version of its lease. It refuses a request without them.
func leaseOf(w http.ResponseWriter, r *http.Request, wildcard string) (leased string, version int64, ok bool) {
	leased, nameErr := name(r, wildcard)
	version, versionErr := strconv.ParseInt(r.URL.Query().Get("version"), 10, 64)
	if versionErr != nil {
		versionErr = errors.New("version must be the number that the lease returned")
	}
	return leased, version, !refuse(w, nameErr, versionErr)
}

// finish runs a statement that ends a lease.
func (q *queue) finish(w http.ResponseWriter, r *http.Request, sql string, args ...any) {
	isHeld, err := q.change(r.Context(), sql, args...)
	if err == nil && !isHeld {
		http.Error(w, "the message is gone, or another consumer has leased it", http.StatusConflict)
		return
	}
	reply(w, struct{}{}, err)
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
