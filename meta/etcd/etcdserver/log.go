package etcdserver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"go.uber.org/zap/zapcore"
)

// valueMax bounds the bytes of a field.
const valueMax = 512

// slogCore is a zap core that hands what etcd logs at warn and above to slog.
// Fields become attributes; zap exits or panics after a fatal entry, unless it has a parkHook.
type slogCore struct {
	logger *slog.Logger
	fields []zapcore.Field // from With
}

var _ zapcore.Core = (*slogCore)(nil)

// Enabled implements zapcore.LevelEnabler.
func (c *slogCore) Enabled(l zapcore.Level) bool { return l >= zapcore.WarnLevel }

// With implements zapcore.Core.
func (c *slogCore) With(fields []zapcore.Field) zapcore.Core {
	return &slogCore{logger: c.logger, fields: append(c.fields[:len(c.fields):len(c.fields)], fields...)}
}

// Check implements zapcore.Core.
func (c *slogCore) Check(e zapcore.Entry, ce *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if !c.Enabled(e.Level) {
		return ce
	}
	return ce.AddCore(e, c)
}

// Write implements zapcore.Core.
func (c *slogCore) Write(e zapcore.Entry, fields []zapcore.Field) error {
	enc := zapcore.NewMapObjectEncoder()
	attrs := make([]slog.Attr, 0, 1+len(c.fields)+len(fields))
	attrs = append(attrs, slog.String("event", e.Message))
	for _, f := range append(c.fields[:len(c.fields):len(c.fields)], fields...) {
		f.AddTo(enc)
		if v, ok := enc.Fields[f.Key]; ok {
			if s, ok := v.(string); ok && len(s) > valueMax {
				v = s[:valueMax] + "…" // a request is logged with all of its operations
			}
			attrs = append(attrs, slog.Any(f.Key, v))
		}
	}
	if expected(e.Message, enc.Fields["error"]) || isProberWarning(e.Message) {
		return nil
	}
	level := slog.LevelWarn
	if e.Level >= zapcore.ErrorLevel {
		level = slog.LevelError
	} else if isAboutPeerStream(e.Message) {
		level = slog.LevelDebug
	}
	c.logger.LogAttrs(context.Background(), level, "metadata store", attrs...)
	return nil
}

// Sync implements zapcore.Core; slog has no buffer of ours.
func (c *slogCore) Sync() error { return nil }

// parkHook replaces zap's exit or panic after a fatal entry; see member.Config.Park.
type parkHook struct{ onFatal func(error) }

// OnWrite implements zapcore.CheckWriteHook. It never returns, because etcd would go on as if the
// failed operation had succeeded.
func (h parkHook) OnWrite(entry *zapcore.CheckedEntry, fields []zapcore.Field) {
	err := errors.New("etcd: " + entry.Message)
	for _, f := range fields {
		if cause, ok := f.Interface.(error); ok {
			err = fmt.Errorf("%w: %w", err, cause)
		}
	}
	go h.onFatal(err)
	select {}
}

// isProberWarning reports whether a message comes from etcd's probes of the other members. It would
// repeat every few seconds what the node, which watches connections and clocks itself, logs once.
func isProberWarning(message string) bool {
	return message == "prober detected unhealthy status" || message == "prober found high clock drift"
}

// isAboutPeerStream reports whether a message says that a connection to another member has ended.
// etcd prints several of them whenever a member stops. The node logs once that it cannot reach it.
func isAboutPeerStream(message string) bool {
	switch message {
	case "lost TCP streaming connection with remote peer", "closed TCP streaming connection with remote peer",
		"peer became inactive (message send to peer failed)", "failed to reach the peer URL", "failed to get version":
		return true
	}
	return false
}

// expected tells what every start of a store like ours prints and what says
// nothing: that it has no listeners and no users, and, at the very first start, that
// the storage version is looked for before the first write has recorded a term.
func expected(message string, err any) bool {
	switch message {
	case "Running http and grpc server on single port. This is not recommended for production.",
		"simple token is not cryptographically signed":
		return true
	case "bootstrap failed": // Start returns the error, and a node that has raced with another to join tries again
		return true
	case "Failed to detect schema version", "failed to update storage version":
		text, _ := err.(string)
		return strings.HasSuffix(text, "missing term information")
	}
	return false
}
