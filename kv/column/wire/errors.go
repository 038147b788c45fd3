package wire

import (
	"errors"
	"slices"
)

var (
	// ErrUnreachable means that the request did not reach a handler.
	ErrUnreachable = errors.New("node is unreachable")
	// ErrBroken means that no answer arrived. The handler may or may not have run.
	ErrBroken = errors.New("connection to the node was lost")
)

// Failure is an error that a handler returned, in the form in which it crosses the network.
type Failure struct {
	Text string
	// Data is the encoding by Errors. It is empty for an error that is only text.
	Data []byte
}

func (f *Failure) Error() string { return f.Text }

// FailureOf converts a handler's error for the transport.
func FailureOf(err error) *Failure {
	if f, ok := errors.AsType[*Failure](err); ok {
		return &Failure{Text: err.Error(), Data: f.Data}
	}
	return &Failure{Text: err.Error()}
}

// Errors lists the errors that keep their identity across the network: errors.Is and errors.As
// give the caller the same answers as they gave the handler. Entries are encoded by position, so
// new ones must be added at the end.
type Errors struct {
	Sentinels []error
	Details   []Detail
}

// Detail encodes one error type that has fields.
type Detail struct {
	// Write appends the fields if err wraps an error of the type, and reports whether it does.
	Write func(w *Writer, err error) bool
	Read  func(r *Reader) error
}

// DetailOf returns the Detail of the error type E.
func DetailOf[E error](write func(*Writer, E), read func(*Reader) E) Detail {
	return Detail{
		Write: func(w *Writer, err error) bool {
			e, ok := errors.AsType[E](err)
			if ok {
				write(w, e)
			}
			return ok
		},
		Read: func(r *Reader) error { return read(r) },
	}
}

// With returns a copy of c that also knows the errors of more.
func (c Errors) With(more Errors) Errors {
	return Errors{slices.Concat(c.Sentinels, more.Sentinels), slices.Concat(c.Details, more.Details)}
}

// Encode returns the error that a handler should return for err. It returns nil for nil.
func (c Errors) Encode(err error) error {
	if err == nil {
		return nil
	}
	// Each match is a tag: twice the position for a sentinel, twice plus one for a detail.
	var w Writer
	for i, s := range c.Sentinels {
		if errors.Is(err, s) {
			w.Len(2 * i)
		}
	}
	for i, d := range c.Details {
		var fields Writer
		if d.Write(&fields, err) {
			w.Len(2*i + 1)
			w.Bytes(fields.B)
		}
	}
	return &Failure{Text: err.Error(), Data: w.B}
}

// Decode restores the error that a handler passed to Encode. It returns errors of the transport
// unchanged, and skips entries that c does not know, which a newer program may send.
func (c Errors) Decode(err error) error {
	f, ok := errors.AsType[*Failure](err)
	if !ok {
		return err
	}
	e := &remoteError{text: f.Text}
	r := NewReader(f.Data)
	for len(r.b) > 0 {
		tag := r.Uint()
		if tag%2 == 0 {
			if tag/2 < uint64(len(c.Sentinels)) && r.err == nil {
				e.causes = append(e.causes, c.Sentinels[tag/2])
			}
			continue
		}
		fields := NewReader(r.Bytes())
		if tag/2 < uint64(len(c.Details)) {
			if cause := c.Details[tag/2].Read(fields); fields.err == nil {
				e.causes = append(e.causes, cause)
			}
		}
	}
	return e
}

// remoteError has the text of an error on another node, and wraps what that error wrapped.
type remoteError struct {
	text   string
	causes []error
}

func (e *remoteError) Error() string   { return e.text }
func (e *remoteError) Unwrap() []error { return e.causes }
