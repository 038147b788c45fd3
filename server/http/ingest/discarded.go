package ingest

import (
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/dejaq/fasti/server/protocol/point"
)

// discardedHeader lists the parts of a request that were not stored, although it may have succeeded.
const discardedHeader = "X-Fasti-Discarded"

// reportDiscarded counts and logs the parts of a request that were not stored, and names them in
// the response. It returns the text of the header, or "" if there are none.
//
// They do not change the status, because a sender would then count all its samples as lost.
func (h *Handler) reportDiscarded(w http.ResponseWriter, r *http.Request, discarded *point.Discarded) string {
	var parts []string
	for part, n := range discarded {
		if n > 0 {
			name := point.Part(part).String()
			h.discarded.WithLabelValues(name).Add(float64(n))
			parts = append(parts, fmt.Sprintf("%s=%d", name, n))
		}
	}
	text := strings.Join(parts, ", ")
	if text == "" {
		return ""
	}
	w.Header().Set(discardedHeader, text)
	if minute := time.Now().Unix() / 60; h.lastDiscard.Swap(minute) != minute {
		h.opts.Logger.Warn("discarded parts of a write request", slog.String("client", r.RemoteAddr), slog.String("parts", text))
	}
	return text
}
