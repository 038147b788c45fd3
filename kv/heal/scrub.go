package heal

import (
	"context"
	"log/slog"
	"os"
	"strconv"
	"time"
)

const (
	// scrubEvery is the pause between two passes over all files, which read scrubRate bytes a second.
	scrubEvery, scrubRate = 24 * time.Hour, 8 << 20
	// scrubSaveBytes is how much a pass reads before it stores its position.
	scrubSaveBytes = 256 << 20
)

// scrub verifies the checksums of all files, because nothing else reads cold data. A pass over a large
// store takes days, so it resumes where the last one was. Every position leads to a whole pass, so
// a position that is lost or garbled does no harm.
func (h *Healer) scrub(ctx context.Context) {
	var position, unsaved uint64
	if h.opts.ScrubFile != "" {
		stored, _ := os.ReadFile(h.opts.ScrubFile)
		position, _ = strconv.ParseUint(string(stored), 10, 64)
	}
	err := h.opts.Data.Scrub(ctx, position, func(number, bytes uint64) {
		if unsaved += bytes; unsaved >= scrubSaveBytes && h.opts.ScrubFile != "" {
			unsaved = 0
			_ = os.WriteFile(h.opts.ScrubFile, strconv.AppendUint(nil, number, 10), 0o600)
		}
		sleep(ctx, time.Duration(float64(bytes)/scrubRate*float64(time.Second)))
	})
	if err != nil && ctx.Err() == nil {
		h.opts.Logger.Warn("failed to verify the data files", slog.Any("error", err))
	}
}
