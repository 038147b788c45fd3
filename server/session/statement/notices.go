package statement

import (
	"slices"
	"strings"
	"time"

	"github.com/dejaq/fasti/server/protocol/settings"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// noticesMax bounds the notices of one statement that wait to be sent.
const noticesMax = 100

// Notice holds a notice back until the statement completes or fails, because a restarted statement must
// not send it twice. It drops duplicates, since the planner and the executor may raise the same notice.
func (r *Runner) Notice(e *sqlerr.Error) {
	same := func(n *sqlerr.Error) bool { return n.Code == e.Code && n.Message == e.Message }
	if len(r.notices) < noticesMax && !slices.ContainsFunc(r.notices, same) {
		r.notices = append(r.notices, e)
	}
}

// SendNotices sends the notices so far. A statement of the client must be running.
func (r *Runner) SendNotices() {
	for _, n := range r.notices {
		if r.wants(n) {
			r.replies.Notice(n)
		}
	}
	r.notices = r.notices[:0]
}

// wants applies client_min_messages.
func (r *Runner) wants(n *sqlerr.Error) bool {
	severity := settings.Notice
	switch n.Severity {
	case "WARNING":
		severity = settings.Warning
	case "INFO":
		return true
	case "LOG", "DEBUG":
		return r.wantsQuiet(n.Severity)
	}
	return severity >= r.Vars.Values().ClientMinMessages
}

// wantsQuiet applies client_min_messages to LOG and DEBUG, which only functions send.
func (r *Runner) wantsQuiet(severity string) bool {
	if r.Vars.Values().ClientMinMessages != settings.Notice {
		return false
	}
	least, _ := r.Vars.Get("client_min_messages")
	return strings.HasPrefix(least, "debug") || least == "log" && severity == "LOG"
}

// noticeDelay is how long the messages of a function may be held back. A restart drops the messages
// that have not been sent, so a short statement never repeats one.
const noticeDelay = time.Second

// maxDelayedNotice is the longest message that is held back, in bytes.
const maxDelayedNotice = 8 << 10

// Notice implements udf.Session.
func (rs routineSession) Notice(n *sqlerr.Error) {
	r := rs.runner
	// Without a connection the notices cannot be sent early, so those beyond the limit are dropped.
	if !r.wants(n) || r.replies == nil && len(r.notices) >= noticesMax {
		return
	}
	r.notices = append(r.notices, n)
	now := r.Engine.Clock()
	// Notices are sent early if they take much memory, or if a long statement would keep the client waiting for them.
	if len(r.notices) >= noticesMax || len(n.Message) > maxDelayedNotice || now.Sub(r.Routines.Clock()) > noticeDelay && now.Sub(r.flushed) > noticeDelay {
		r.flushNotices()
	}
}

// maxPiledNotices bounds a worker's replies when it adds notices to them, in bytes.
const maxPiledNotices = 1 << 20

// flushNotices sends the waiting notices in the middle of a statement. A worker adds them to its answer instead.
func (r *Runner) flushNotices() {
	if r.replies == nil || len(r.notices) == 0 {
		return
	}
	r.SendNotices()
	r.flushed = r.Engine.Clock()
	switch {
	case !r.Worker.isWorker:
		r.replies.Flush()
	case r.replies.Mark() > maxPiledNotices:
		_ = r.Worker.NeedOrigin() // which cancels the statement
	}
}

// Warning returns a notice with the severity WARNING.
func Warning(code, text string) *sqlerr.Error {
	return &sqlerr.Error{Severity: "WARNING", Code: code, Message: text}
}
