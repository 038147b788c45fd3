package heal

import (
	"context"
	"os"
	"strconv"
	"time"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/meta/tick"
)

const (
	// scrubEvery is the pause between two passes over all files.
	scrubEvery = 24 * time.Hour
	// scrubRate bounds the bytes that a pass reads in a second. Turns divide only the cores, and a pass at
	// the speed of the disk would also drive the data of queries out of the system's cache.
	scrubRate = 8 << 20
	// scrubSaveBytes is how much a pass reads before it stores its position.
	scrubSaveBytes = 256 << 20
)

// scrub verifies the checksums of all files, because nothing else reads cold data. A pass over a large
// store takes days, so it resumes where the last one was. Every position leads to a whole pass, so
// a position that is lost or garbled does no harm.
func (h *Healer) scrub(ctx context.Context) error {
	background.RunAgainIn(ctx, scrubEvery)
	ctx, stop := context.WithCancel(ctx)
	defer stop()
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
		if !background.IsRequested(ctx) {
			_ = tick.Sleep(ctx, time.Duration(float64(bytes)/scrubRate*float64(time.Second)))
		}
		if background.ShouldStop(ctx) {
			stop()
		}
	})
	if ctx.Err() != nil {
		return nil // a hold is no failure
	}
	return err
}
