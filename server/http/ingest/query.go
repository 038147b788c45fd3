package ingest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/klauspost/compress/gzhttp"
	"github.com/klauspost/compress/gzip"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/server/prom/readapi"
	"github.com/dejaq/fasti/server/prom/store"
	"github.com/dejaq/fasti/server/protocol/audit"
)

const (
	// maxQueries bounds the read requests that run concurrently. Further requests wait.
	maxQueries = 8
	// maxFormBytes bounds the body of a read request.
	maxFormBytes = 2 << 20
)

// These names let a program implement node.Options.PromQL.
type (
	// QueryAPI answers the read routes under /prometheus/api/v1. server/prom/query implements it.
	QueryAPI = readapi.API
	// Query is a read request of a client that has logged in.
	Query = readapi.Query
	// Answer writes the JSON of a successful Query.
	Answer = readapi.Answer
)

// QueryTimeout is readapi.Timeout.
const QueryTimeout = readapi.Timeout

// compressed compresses the answers of at least 1 KiB for the clients that accept gzip.
func compressed(serve http.HandlerFunc) http.Handler {
	wrap, err := gzhttp.NewWrapper(gzhttp.CompressionLevel(gzip.BestSpeed), gzhttp.EnableZstd(false))
	if err != nil {
		panic(err) // the options are constants
	}
	return wrap(serve)
}

func (h *Handler) serveQuery(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), readapi.Timeout)
	defer cancel()
	// Setting a deadline fails only for a test's recorder.
	controller := http.NewResponseController(w)
	_ = controller.SetReadDeadline(time.Now().Add(2 * readapi.Timeout))
	_ = controller.SetWriteDeadline(time.Now().Add(2 * readapi.Timeout))
	r.Body = http.MaxBytesReader(w, r.Body, maxFormBytes)
	memory := reservation{total: &h.queryMemory, limit: h.opts.MaxMemory, node: h.opts.NodeMemory(), advice: "select fewer samples, or build shorter labels"}
	defer memory.release()
	answer, err := h.query(ctx, r, &memory)
	if err == nil {
		w.Header().Set("Content-Type", jsonType)
		w.Header().Set("X-Content-Type-Options", "nosniff")
		_ = answer(w) // fails only if the client has left
		return
	}
	refused, kind := asRefusal(err), "bad_data"
	switch refused.Status {
	case http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity:
		refused.Status, kind = http.StatusUnprocessableEntity, "execution"
	case http.StatusNotFound:
		kind = "not_found"
	case http.StatusServiceUnavailable:
		if kind = "unavailable"; errors.Is(err, context.DeadlineExceeded) {
			kind = "timeout"
		}
	}
	setRefusalHeaders(w.Header(), refused)
	respondJSON(w, refused.Status, map[string]any{"status": "error", "errorType": kind, "error": refused.Message})
}

func (h *Handler) query(ctx context.Context, r *http.Request, memory *reservation) (answer Answer, err error) {
	// Grafana's proxy passes on the headers of its own pages, so not every browser is refused.
	if r.Header.Get("Sec-Fetch-Site") == "cross-site" {
		return nil, refuse(http.StatusForbidden, "requests from other sites are not allowed")
	}
	if h.opts.PromQL == nil {
		return nil, refuse(http.StatusNotFound, "this program was built without PromQL")
	}
	db := h.opts.Database()
	if db == nil {
		return nil, errNotReady()
	}
	// The form is read first, because it may name the database.
	formErr := r.ParseForm()
	a, err := h.authenticate(ctx, db, r, cmp.Or(r.Form.Get("db"), urlParameter(r, "db"), catalog.DefaultDatabase))
	if err != nil {
		return nil, err
	}
	if formErr != nil {
		return nil, refuse(http.StatusBadRequest, "the parameters are invalid or exceed the limit of %d KiB: %v", maxFormBytes>>10, formErr)
	}
	audit.SetQuery(ctx, cmp.Or(r.Form.Get("query"), strings.Join(r.Form["match[]"], " or ")))
	select {
	case h.queries <- struct{}{}:
		defer func() { <-h.queries }()
	case <-ctx.Done():
		return nil, fmt.Errorf("the node is at its limit of %d concurrent queries: %w", maxQueries, context.Cause(ctx))
	}
	err = db.Samples().Read(ctx, a.login, func(ctx context.Context, reader *store.Reader) error {
		answer, err = h.opts.PromQL.Answer(ctx, Query{Route: r.PathValue("route"), Params: r.Form, Reader: reader, Reserve: memory.grow, ReserveResults: memory.chargeNode, MaxMemory: memory.maxBytes()})
		return err
	})
	return answer, a.refusePermanent(ctx, err)
}
