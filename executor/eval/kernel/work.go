package kernel

import (
	"slices"
	"unicode/utf8"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/value"
)

// WorkStep is how much of long values, in bytes or elements, kernels handle between two
// checks for cancellation: some milliseconds of the slowest.
const WorkStep = 1 << 20

// Work counts n bytes or elements that a kernel handles and returns the reason when the
// statement has been cancelled. Kernels whose work on one value has no small bound call it
// as they go on.
func (e *Env) Work(n int) error {
	if e.worked += n; e.worked < WorkStep {
		return nil
	}
	return e.check()
}

// Hold is Work for a kernel that allocates memory as it goes. held is how many bytes it has by now.
func (e *Env) Hold(n, held int) error {
	if e.worked += n; e.worked < WorkStep {
		return nil
	}
	return e.progress(held)
}

// CountElement is Hold for one element of a value that may have millions. It also returns an
// earlier error of progress.
func (e *Env) CountElement(held int) error {
	if e.ended != nil {
		return e.ended
	}
	return e.Hold(64, held)
}

// progress is called during long work on one value by lower packages, such as the JSON parser,
// which hold the given bytes meanwhile. Some of them cannot return the error, so it is also kept
// for Call.
func (e *Env) progress(held int) error {
	err := e.check()
	if err == nil && held == value.TextTooLong {
		err = value.ErrTextTooLong()
	}
	if err == nil {
		err = e.Charge(e.Text.Held + held)
	}
	if err != nil {
		e.ended = err
	}
	return err
}

// StartArray resets b for a new array with elements of kind k.
func (e *Env) StartArray(b *nested.Builder, k vector.Kind) {
	b.Progress = e.Values.Progress
	b.Reset(k)
}

func (e *Env) check() error {
	e.worked = 0
	if e.Q == nil {
		return ErrBatchTooLarge // folding leaves long work to the statement
	}
	return e.Q.Check()
}

// EachChunk calls f for consecutive parts of s and checks for cancellation between them. A part has
// at most WorkStep bytes and ends at a character boundary.
func (e *Env) EachChunk(s []byte, f func(part []byte)) error {
	for len(s) > 0 {
		n := min(WorkStep, len(s))
		for k := n; k < len(s) && k > n-utf8.UTFMax; k-- {
			if utf8.RuneStart(s[k]) {
				n = k
				break
			}
		}
		f(s[:n])
		s = s[n:]
		if err := e.Work(n); err != nil {
			return err
		}
	}
	return nil
}

// growArena makes room for n more bytes in out.Arena.
func (e *Env) growArena(out *vector.Vector, n int) error {
	if n < WorkStep || len(out.Arena) > 0 || n <= cap(out.Arena) {
		out.Arena = slices.Grow(out.Arena, n)
		return nil
	}
	memory, err := op.Zeros[byte](n, e.check)
	out.Arena = memory[:0]
	return err
}
