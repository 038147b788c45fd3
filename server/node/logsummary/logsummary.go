// Package logsummary keeps warnings and errors that repeat from filling the log. Its slog.Handler
// passes on the first few of a kind and counts the others. Flush reports each count in one line.
//
// Two records are of one kind if they have the same message and attributes, apart from times,
// durations, fractions and the numbers inside free text. So the warnings about two tables are both
// logged, but those about two slow requests are not.
package logsummary

import (
	"context"
	"fmt"
	"hash/maphash"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"
)

// FlushEvery is how often the owner of a Handler should call Flush.
const FlushEvery = time.Minute

const (
	// burst is how many records of a kind are logged before the rest is counted.
	burst = 3
	// maxKindsPerMessage bounds the kinds that share a message, and maxKinds all kinds. Beyond the first
	// limit only the message distinguishes records, and beyond the second nothing does.
	maxKindsPerMessage = 32
	maxKinds           = 1024
	// maxValueBytes bounds each attribute of the record that is kept as an example of its kind.
	maxValueBytes = 1024
)

// freeTextKeys are the attributes whose numbers differ in each repetition.
var freeTextKeys = []string{"event", "message", "error", "client", "stack"}

// Handler is a slog.Handler. It is safe for concurrent use.
type Handler struct {
	next slog.Handler
	// scope is a hash of the attributes and groups that next has been given.
	scope uint64
	table *table
}

// table is shared by a Handler and all that are derived from it.
type table struct {
	seed  maphash.Seed
	mu    sync.Mutex
	kinds map[key]*kind
	// perMessage counts the keys of kinds with each message.
	perMessage map[uint64]int
}

// key has hashes of a record's message and of its attributes.
type key struct{ message, attrs uint64 }

type kind struct {
	logged, skipped int
	// isRecent says that a record has come since the last Flush.
	isRecent bool
	// example is the first record that was skipped since the last Flush, and handler is where it belongs.
	example slog.Record
	handler slog.Handler
}

// New returns a Handler that writes to next.
func New(next slog.Handler) *Handler {
	return &Handler{next: next, table: &table{seed: maphash.MakeSeed(), kinds: map[key]*kind{}, perMessage: map[uint64]int{}}}
}

// Enabled implements slog.Handler.
func (h *Handler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.next.Enabled(ctx, level)
}

// WithAttrs implements slog.Handler.
func (h *Handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &Handler{h.next.WithAttrs(attrs), maphash.String(h.table.seed, fmt.Sprint(h.scope, attrs)), h.table}
}

// WithGroup implements slog.Handler.
func (h *Handler) WithGroup(name string) slog.Handler {
	return &Handler{h.next.WithGroup(name), maphash.String(h.table.seed, fmt.Sprint(h.scope, name)), h.table}
}

// Handle implements slog.Handler.
func (h *Handler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelWarn && h.skip(&r) {
		return nil
	}
	return h.next.Handle(ctx, r)
}

// skip counts a record, and reports whether its kind has been logged often enough.
func (h *Handler) skip(r *slog.Record) bool {
	id, t := h.keyOf(r), h.table
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.kinds[id] == nil && t.perMessage[id.message] >= maxKindsPerMessage {
		id.attrs = 0
	}
	if t.kinds[id] == nil && len(t.kinds) >= maxKinds {
		id = key{}
	}
	k := t.kinds[id]
	if k == nil {
		k = &kind{}
		t.kinds[id] = k
		t.perMessage[id.message]++
	}
	if k.isRecent = true; k.logged < burst {
		k.logged++
		return false
	}
	if k.skipped++; k.skipped == 1 {
		k.example, k.handler = detach(r), h.next
	}
	return true
}

func (h *Handler) keyOf(r *slog.Record) key {
	var text strings.Builder
	message := r.Level.String() + r.Message
	r.Attrs(func(a slog.Attr) bool {
		switch v := a.Value.Resolve(); {
		case a.Key == "event":
			// This is the message of etcd, whose other attributes describe single requests.
			message += withoutNumbers(v.String())
			text.Reset()
			return false
		case slices.Contains(freeTextKeys, a.Key):
			text.WriteString(withoutNumbers(v.String()))
		case v.Kind() != slog.KindDuration && v.Kind() != slog.KindTime && v.Kind() != slog.KindFloat64:
			text.WriteString(v.String())
		}
		text.WriteByte(0)
		return true
	})
	return key{maphash.String(h.table.seed, message), maphash.String(h.table.seed, text.String()) ^ h.scope}
}

// withoutNumbers returns the words of a text that have no digit, which also drops hexadecimal IDs.
func withoutNumbers(text string) string {
	words := strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	return strings.Join(slices.DeleteFunc(words, func(word string) bool { return strings.ContainsFunc(word, unicode.IsDigit) }), " ")
}

// detach returns a copy of a record that has a bounded size and refers to nothing that its sender may change.
func detach(r *slog.Record) slog.Record {
	c := slog.NewRecord(r.Time, r.Level, r.Message, 0)
	r.Attrs(func(a slog.Attr) bool {
		if v := a.Value.Resolve(); slices.Contains([]slog.Kind{slog.KindAny, slog.KindString, slog.KindGroup}, v.Kind()) {
			text := v.String()
			a.Value = slog.StringValue(strings.Clone(text[:min(len(text), maxValueBytes)]))
		} else {
			a.Value = v
		}
		c.AddAttrs(a)
		return true
	})
	return c
}

// Flush logs one example of each kind whose records were skipped, with their number as the attribute
// repeated. A kind that has had no record since the last call is forgotten.
func (h *Handler) Flush(ctx context.Context) {
	t := h.table
	var due []kind
	t.mu.Lock()
	for id, k := range t.kinds {
		if k.skipped > 0 {
			due = append(due, *k)
		}
		if !k.isRecent {
			delete(t.kinds, id)
			if t.perMessage[id.message]--; t.perMessage[id.message] == 0 {
				delete(t.perMessage, id.message)
			}
		}
		*k = kind{logged: k.logged}
	}
	t.mu.Unlock()
	for _, k := range due {
		k.example.Time = time.Now()
		k.example.AddAttrs(slog.Int("repeated", k.skipped))
		_ = k.handler.Handle(ctx, k.example) // there is no other place to report a failure of the log
	}
}
