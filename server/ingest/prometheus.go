package ingest

import (
	"cmp"
	"context"
	"errors"
	"mime"
	"net/http"
	"net/netip"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/server/ingest/load"
	"github.com/dejaq/fasti/server/prom/sample"
	"github.com/dejaq/fasti/server/prom/store"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// This file has the write routes under /prometheus.

const protobufType, jsonType = "application/x-protobuf", "application/json"

// outcome says what became of the samples of a request.
type outcome struct {
	stored, rejected int
	reasons          string
}

func loginOf(user string, r *http.Request) store.Login {
	client, _ := netip.ParseAddrPort(r.RemoteAddr)
	return store.Login{User: user, Database: cmp.Or(r.URL.Query().Get("db"), catalog.DefaultDatabase), Client: client}
}

// refusePermanent gives a status below 500 to the errors of package store that a retry cannot mend.
func refusePermanent(err error) error {
	switch e, ok := errors.AsType[*sqlerr.Error](err); {
	case !ok:
	case e.Code == sqlerr.InvalidCatalogName:
		return refuse(http.StatusNotFound, "%.200s", e.Message)
	case e.Code == sqlerr.ProgramLimitExceeded:
		return refuse(http.StatusRequestEntityTooLarge, "%s", e.Message)
	case e.Code == sqlerr.UniqueViolation && strings.Contains(e.Message, "series_pkey"):
		// The request has lost its lock in a failover, and another node has taken its IDs.
	case load.IsRowError(err):
		return refuse(http.StatusBadRequest, "%s (SQLSTATE %s)", e.Message, e.Code)
	}
	return err
}

func (h *Handler) writeSamples(ctx context.Context, r *http.Request, encoding string, decode func(*sample.Batch, []byte) error) (o outcome, err error) {
	db, user, err := h.admitWriter(ctx, r)
	if err != nil {
		return o, err
	}
	if decode == nil {
		return o, refuse(http.StatusUnsupportedMediaType, "the content type %.100q is not supported", r.Header.Get("Content-Type"))
	}
	err = h.withBody(ctx, r, contentEncoding(r, encoding), func(buf *buffers, memory *reservation) error {
		batch := &buf.samples
		batch.Reserve = memory.grow
		if err := decode(batch, buf.body); errors.Is(err, sample.ErrMalformed) {
			return refuse(http.StatusBadRequest, "%v", err)
		} else if err != nil {
			return err
		}
		stored, err := db.Samples().Write(ctx, loginOf(user, r), batch)
		if err != nil {
			return refusePermanent(err)
		}
		o = outcome{stored, batch.Rejected, strings.Join(batch.Reasons, "; ")}
		h.points.WithLabelValues("stored").Add(float64(o.stored))
		h.points.WithLabelValues("rejected").Add(float64(o.rejected))
		return nil
	})
	return o, err
}

func (h *Handler) serveRemoteWrite(ctx context.Context, w http.ResponseWriter, r *http.Request) (int, error) {
	var decode func(*sample.Batch, []byte) error
	switch _, params, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); params["proto"] {
	case "", "prometheus.WriteRequest":
		decode = (*sample.Batch).DecodeWrite1
	case "io.prometheus.write.v2.Request":
		decode = (*sample.Batch).DecodeWrite2
	}
	o, err := h.writeSamples(ctx, r, "snappy", decode)
	if o.rejected > 0 {
		err = refuse(http.StatusBadRequest, "partial write: %s stored=%d dropped=%d", o.reasons, o.stored, o.rejected)
	}
	w.Header().Set("X-Prometheus-Remote-Write-Samples-Written", strconv.Itoa(o.stored))
	w.Header().Set("X-Prometheus-Remote-Write-Histograms-Written", "0")
	w.Header().Set("X-Prometheus-Remote-Write-Exemplars-Written", "0")
	return respond(w, err), err
}

// serveOTLP answers with a google.rpc.Status or an ExportMetricsServiceResponse, in the encoding of
// the request. OTLP requires the status 200 for a request of which only a part is stored.
func (h *Handler) serveOTLP(ctx context.Context, w http.ResponseWriter, r *http.Request) (int, error) {
	var decode func(*sample.Batch, []byte) error
	mediaType, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	switch mediaType {
	case protobufType:
		decode = (*sample.Batch).DecodeOTLP
	case jsonType:
		decode = (*sample.Batch).DecodeOTLPJSON
	}
	o, err := h.writeSamples(ctx, r, "identity", decode)
	field := func(dst []byte, number protowire.Number, content string) []byte {
		return protowire.AppendString(protowire.AppendTag(dst, number, protowire.BytesType), content)
	}
	status, object, message := http.StatusOK, map[string]any{}, []byte(nil)
	if err != nil {
		refused := asRefusal(err)
		refused.setHeaders(w.Header())
		status, object["message"], message = refused.status, refused.message, field(nil, 2, refused.message)
	} else if o.rejected > 0 {
		object["partialSuccess"] = map[string]string{"rejectedDataPoints": strconv.Itoa(o.rejected), "errorMessage": o.reasons}
		count := protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), uint64(o.rejected))
		message, err = field(nil, 1, string(field(count, 2, o.reasons))), errors.New(o.reasons)
	}
	if mediaType != protobufType {
		respondJSON(w, status, object)
		return status, err
	}
	w.Header().Set("Content-Type", protobufType)
	w.WriteHeader(status)
	_, _ = w.Write(message) // fails only if the client has left
	return status, err
}
