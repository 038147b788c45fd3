package compute

import (
	"slices"
	"unicode/utf8"

	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/nested"
	"github.com/dejaq/fasti/kv/vector"
)

// workStep is how much of long values, in bytes or elements, kernels handle between two
// checks for cancellation: some milliseconds of the slowest.
const workStep = 1 << 20

// Work counts n bytes or elements that a kernel handles and returns the reason when the
// statement has been cancelled. Kernels whose work on one value has no small bound call it
// as they go on.
func (e *Env) Work(n int) error {
	if e.worked += n; e.worked < workStep {
		return nil
	}
	return e.check()
}

// Hold is Work over n bytes of memory, which a kernel takes piece by piece and keeps: held so far.
func (e *Env) Hold(n, held int) error {
	if e.worked += n; e.worked < workStep {
		return nil
	}
	return e.progress(held)
}

// element is Hold for one element of a value that may have millions. It also ends the kernel
// when a package below has been told to end.
func (e *Env) element(held int) error {
	if e.ended != nil {
		return e.ended
	}
	return e.Hold(64, held)
}

// progress is work that packages below do on one long value, for which they hold so many bytes
// beside what the program knows of. It remembers its error, which functions between may have no
// way to return: call does it.
func (e *Env) progress(held int) error {
	err := e.check()
	if err == nil {
		err = e.charge(e.text.held + held)
	}
	if err != nil {
		e.ended = err
	}
	return err
}

// start begins an array of elements of a kind.
func (e *Env) start(b *nested.Builder, k vector.Kind) {
	b.Progress = e.Values.Progress
	b.Reset(k)
}

func (e *Env) check() error {
	e.worked = 0
	if e.Q == nil {
		return errCut // folding leaves long work to the statement
	}
	return e.Q.Check()
}

// stretches calls f for stretches of s of at most workStep bytes, one after the other, that
// end between characters.
func (e *Env) stretches(s []byte, f func(part []byte)) error {
	for len(s) > 0 {
		n := min(workStep, len(s))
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

// reserve makes room for n more bytes in out.Arena.
func (e *Env) reserve(out *vector.Vector, n int) error {
	if n < workStep || len(out.Arena) > 0 || n <= cap(out.Arena) {
		out.Arena = slices.Grow(out.Arena, n)
		return nil
	}
	memory, err := op.Zeros[byte](n, e.check)
	out.Arena = memory[:0]
	return err
}
