package pgwire

import (
	"encoding/binary"
	"io"
	"strings"

	"github.com/jackc/pgproto3/v2"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value/charset"
)

// flushAt is the size in bytes at which replies are written although the client
// has not asked for them yet.
const flushAt = 64 << 10

// out collects the replies to the client and writes them in large pieces.
type out struct {
	// reword is the argument of ServeProgram, or nil.
	reword func(string) string
	w      io.Writer
	buf    []byte
	// task is Startup.Task.
	task *admission.Task
	// small is the connection's own buffer while buf is a borrowed one.
	small []byte
	// written counts the bytes that have left the buffer.
	written int64
	err     error // of a write; everything after it is dropped
	// isRecording means that the replies stay in buf; see NewRecording.
	isRecording bool
	// gate, unless nil, has to pass the replies before they are written.
	gate Gate
	// encoding returns the client's encoding. It is nil until the session is open.
	encoding func() *charset.Encoding
}

// text converts a name or a message to the client's encoding.
func (o *out) text(s string) string {
	if o.encoding == nil {
		return s
	}
	return o.encoding().EncodeMessage(s)
}

// message appends a message that pgproto3 knows.
func (o *out) message(m pgproto3.BackendMessage) {
	if b, err := m.Encode(o.buf); err == nil {
		o.buf = b
	}
}

// raw appends bytes that are whole messages.
func (o *out) raw(b []byte) { o.buf = append(o.buf, b...) }

// expect prepares for about n more bytes. If an idle connection could not keep the grown buffer, it
// switches to a borrowed one.
func (o *out) expect(n int) {
	if cap(o.buf) <= bufferIdle && len(o.buf)+n > max(cap(o.buf), bufferIdle/2) {
		o.small, o.buf = o.buf[:0], append(borrowBuffer()[:0], o.buf...)
	}
}

// spill writes the buffer when it is large.
func (o *out) spill() error {
	if len(o.buf) < flushAt {
		return o.err
	}
	return o.flush()
}

// flush writes what is buffered. It blocks while the client does not read.
func (o *out) flush() error {
	if o.isRecording {
		return o.checkRecorded()
	}
	if o.gate != nil {
		if err := o.gate.Confirm(); err != nil {
			return err
		}
	}
	if o.err == nil && len(o.buf) > 0 {
		o.task.StepAside()
		_, o.err = o.w.Write(o.buf)
	}
	o.written += int64(len(o.buf))
	o.buf = o.buf[:0]
	o.shrink(4 * flushAt)
	return o.err
}

// shrink gives back an empty buffer of more than keep bytes.
func (o *out) shrink(keep int) {
	if len(o.buf) == 0 && cap(o.buf) > keep {
		returnBuffer(o.buf)
		o.buf, o.small = o.small, nil
	}
}

// status appends a ParameterStatus.
func (o *out) status(name, value string) {
	o.message(&pgproto3.ParameterStatus{Name: name, Value: o.text(value)})
}

// copyData appends one CopyData message.
func (o *out) copyData(head, b []byte) {
	o.buf = append(o.buf, 'd')
	o.buf = binary.BigEndian.AppendUint32(o.buf, uint32(len(head)+len(b)+4))
	o.buf = append(append(o.buf, head...), b...)
}

// error appends an ErrorResponse; e.Pos is in characters by now.
func (o *out) error(e *sqlerr.Error) {
	o.message(o.response(e, "ERROR"))
}

// notice appends a NoticeResponse.
func (o *out) notice(e *sqlerr.Error) {
	o.message((*pgproto3.NoticeResponse)(o.response(e, "NOTICE")))
}

func (o *out) response(e *sqlerr.Error, severity string) *pgproto3.ErrorResponse {
	if e.Severity != "" {
		severity = e.Severity
	}
	hint := e.Hint
	if o.reword != nil && (strings.HasPrefix(e.Code, "53") || strings.HasPrefix(e.Code, "54")) { // a lack of resources, or a limit
		hint = o.reword(hint)
	}
	return &pgproto3.ErrorResponse{
		Severity: severity, SeverityUnlocalized: severity, Code: e.Code, Message: o.text(e.Message),
		Detail: o.text(e.Detail), Hint: o.text(hint), Where: o.text(e.Context), Position: int32(e.Pos),
		SchemaName: o.text(e.Schema), TableName: o.text(e.Table), ColumnName: o.text(e.Column),
		DataTypeName: o.text(e.DataType), ConstraintName: o.text(e.Constraint),
	}
}

// rowDescription appends a RowDescription; formats has one entry for each
// column.
func (o *out) rowDescription(columns []Column, formats []int16) {
	// Many drivers ask for this message in every run of a statement, and pgproto3 would allocate for each column.
	start, order := len(o.buf), binary.BigEndian
	b := order.AppendUint16(append(o.buf, 'T', 0, 0, 0, 0), uint16(len(columns)))
	for i := range columns {
		c, format := &columns[i], int16(0)
		if formats != nil {
			format = formats[i]
		}
		b = append(append(b, o.text(c.Name)...), 0)
		b = order.AppendUint16(order.AppendUint32(b, c.Table), uint16(c.Number))
		b = order.AppendUint16(order.AppendUint32(b, c.Type.OID()), uint16(c.Type.Size()))
		b = order.AppendUint16(order.AppendUint32(b, uint32(c.Type.Mod)), uint16(format))
	}
	order.PutUint32(b[start+1:], uint32(len(b)-start-1))
	o.buf = b
}
