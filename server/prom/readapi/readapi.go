// Package readapi describes a read request under /prometheus/api/v1. It lies between package ingest, which
// receives such requests over HTTP, and package query, which answers them, so that neither imports the
// other. A program without PromQL therefore does not depend on Prometheus.
package readapi

import (
	"context"
	"errors"
	"io"
	"net/url"
	"time"

	"github.com/dejaq/fasti/server/prom/store"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Timeout bounds a request, including its wait for other queries.
const Timeout = 2 * time.Minute

// API answers the read routes.
type API interface {
	Answer(context.Context, Query) (Answer, error)
}

// Query is a read request of a client that has logged in.
type Query struct {
	// Route is the rest of the path, such as "query_range".
	Route  string
	Params url.Values
	Reader *store.Reader
	// Reserve charges memory to the request until its answer is sent.
	Reserve func(bytes int) error
	// ReserveResults, unless nil, is Reserve for the engine's results. Those do not count towards MaxMemory.
	ReserveResults func(bytes int64) error
	// MaxMemory is the most bytes that Reserve grants to one request, or 0 if that is not known.
	MaxMemory int64
}

// Answer writes the JSON of a successful Query. It is called after the Reader is closed, so that a
// slow client does not hold a snapshot.
type Answer func(io.Writer) error

// Refusal is an error that has its HTTP status.
type Refusal struct {
	Status  int
	Message string
}

func (r *Refusal) Error() string { return r.Message }

// Refuse gives an error of an API an HTTP status. An error that comes from the Query's Reader or
// Reserve keeps its own.
func Refuse(status int, err error) error {
	_, hasStatus := errors.AsType[*Refusal](err)
	if _, isSQL := errors.AsType[*sqlerr.Error](err); isSQL || hasStatus {
		return err
	}
	return &Refusal{Status: status, Message: err.Error()}
}
