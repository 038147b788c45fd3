package ingest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/server/prom/sample"
	"github.com/dejaq/fasti/server/prom/store"
)

// This file has the write routes under /prometheus.

const protobufType, jsonType = "application/x-protobuf", "application/json"

// outcome says what became of the samples of a request.
type outcome struct {
	store.Written
	rejected int
	reasons  string
	// discarded describes the other parts of the request that were not stored.
	discarded string
}

func (o *outcome) stored() int { return o.Numbers + o.Histograms }

func (h *Handler) writeSamples(ctx context.Context, w http.ResponseWriter, r *http.Request, encoding string, decode func(*sample.Batch, []byte) error) (o outcome, err error) {
	db, err := h.databaseForWrite(r)
	if err != nil {
		return o, err
	}
	a, err := h.authenticate(ctx, db, r, cmp.Or(r.URL.Query().Get("db"), catalog.DefaultDatabase))
	if err != nil {
		return o, err
	}
	if decode == nil {
		return o, refuse(http.StatusUnsupportedMediaType, "the content type %.100q is not supported", r.Header.Get("Content-Type"))
	}
	err = h.withBody(ctx, r, contentEncoding(r, encoding), func(buf *buffers, memory *reservation) error {
		batch := &buf.samples
		batch.Reserve, batch.Promoted = memory.grow, h.opts.Promoted
		batch.OmitsResourceLabel = h.opts.Level != nil && h.opts.Level() < cluster.LevelResourceLabels
		if err := decode(batch, buf.body); errors.Is(err, sample.ErrMalformed) {
			return refuse(http.StatusBadRequest, "%v", err)
		} else if err != nil {
			return err
		}
		stored, err := a.db.Samples().Write(ctx, a.login, batch)
		if err != nil {
			return a.refusePermanent(ctx, err)
		}
		o = outcome{stored, batch.Rejected, strings.Join(batch.Reasons, "; "), h.reportDiscarded(w, r, &batch.Discarded)}
		h.points.WithLabelValues("stored").Add(float64(o.stored()))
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
	o, err := h.writeSamples(ctx, w, r, "snappy", decode)
	if o.rejected > 0 {
		err = refuse(http.StatusBadRequest, "partial write: %s stored=%d dropped=%d", o.reasons, o.stored(), o.rejected)
	}
	w.Header().Set("X-Prometheus-Remote-Write-Samples-Written", strconv.Itoa(o.Numbers))
	w.Header().Set("X-Prometheus-Remote-Write-Histograms-Written", strconv.Itoa(o.Histograms))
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
	o, err := h.writeSamples(ctx, w, r, "identity", decode)
	field := func(dst []byte, number protowire.Number, content string) []byte {
		return protowire.AppendString(protowire.AppendTag(dst, number, protowire.BytesType), content)
	}
	status, object, message := http.StatusOK, map[string]any{}, []byte(nil)
	if err != nil {
		refused := asRefusal(err)
		setRefusalHeaders(w.Header(), refused)
		status, object["message"], message = refused.Status, refused.Message, field(nil, 2, refused.Message)
	} else if o.rejected > 0 || o.discarded != "" || o.Collisions > 0 {
		// Without rejected points, OTLP's clients take the message as a warning.
		text := o.reasons
		if o.discarded != "" {
			text = strings.TrimPrefix(text+"; discarded: "+o.discarded, "; ")
		}
		if o.Collisions > 0 {
			text = strings.TrimPrefix(text+"; "+h.reportCollisions(r, o.Written), "; ")
		}
		object["partialSuccess"] = map[string]string{"rejectedDataPoints": strconv.Itoa(o.rejected), "errorMessage": text}
		count := protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), uint64(o.rejected))
		message = field(nil, 1, string(field(count, 2, text)))
	}
	if o.rejected > 0 {
		err = errors.New(o.reasons)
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

// reportCollisions counts and logs the samples whose series have several senders, and returns a warning
// for this sender.
func (h *Handler) reportCollisions(r *http.Request, written store.Written) string {
	const advice = "give each sender its own service.instance.id"
	h.collisions.Add(float64(written.Collisions))
	if minute := time.Now().Unix() / 60; h.lastCollision.Swap(minute) != minute {
		h.opts.Logger.Warn("several OTLP senders write one series", slog.String("client", r.RemoteAddr), slog.String("series", written.Collided), slog.String("advice", advice))
	}
	return fmt.Sprintf("collisions=%d: another sender also writes the series %s; %s", written.Collisions, written.Collided, advice)
}
