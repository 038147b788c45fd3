package pgwire

import (
	"encoding/binary"

	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value/charset"
)

// maxRecorded bounds the replies that a recording Writer holds.
const maxRecorded = 1 << 20

// NewRecording returns a Writer without a client, which keeps its replies for another node to send. Rows
// beyond 1 MiB fail with 53400 (configuration_limit_exceeded).
func NewRecording(encoding func() *charset.Encoding) *Writer {
	c := &conn{out: out{isRecording: true, encoding: encoding}}
	c.writer.c = c
	return &c.writer
}

// IsSimple reports whether the replies are those to a Query message.
func (w *Writer) IsSimple() bool { return w.simple }

// Record drops the replies of a recording Writer, and begins those to a Query or an Execute message.
func (w *Writer) Record(isSimple bool) {
	w.reset(isSimple)
	w.c.out.buf = w.c.out.buf[:0]
	w.c.out.shrink(bufferIdle)
}

// Recorded returns the replies since Record. They are valid until the next use of w.
func (w *Writer) Recorded() []byte { return w.c.out.buf }

// DropResult removes the rows and the command tag from the replies, after a commit that has failed.
func (w *Writer) DropResult() {
	kept := w.c.out.buf[:0]
	for rest := w.c.out.buf; len(rest) > 0; {
		end := 1 + int(binary.BigEndian.Uint32(rest[1:]))
		if rest[0] != 'D' && rest[0] != 'C' {
			kept = append(kept, rest[:end]...)
		}
		rest = rest[end:]
	}
	w.c.out.buf = kept
}

// CutTag divides recorded replies before their command tag, if they have one.
func CutTag(replies []byte) (result, rest []byte) {
	at := 0
	for at+5 <= len(replies) && replies[at] != 'C' {
		at = min(len(replies), at+1+int(binary.BigEndian.Uint32(replies[at+1:])))
	}
	return replies[:at], replies[at:]
}

// Replay sends what a recording Writer has returned. The connection remembers a failure.
func (w *Writer) Replay(replies []byte) { _ = w.Row(replies) }

// checkRecorded takes the place of a write.
func (o *out) checkRecorded() error {
	if len(o.buf) > maxRecorded {
		return sqlerr.New(sqlerr.ConfigurationLimitExceeded, "the result is too large to be recorded")
	}
	return nil
}
