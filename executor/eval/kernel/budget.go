package kernel

import (
	"errors"
	"math"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// MaxValueSize is PostgreSQL's limit of one value, in bytes.
const MaxValueSize = 1<<30 - 1

// MaxUncharged is how many bytes of text a program may keep without charging the statement.
const MaxUncharged = 256 << 10

// ErrBatchTooLarge means that the rows of a batch produce more text than its budget. The program
// then retries with fewer rows, so a client never sees this error.
var ErrBatchTooLarge = errors.New("kernel: more text than one batch may have")

// TextBudget counts the bytes of text that the steps of a program produce. The program maintains
// it; kernels use it through Reserve and CheckSize.
type TextBudget struct {
	Limit      int  // bytes that the rows of one run should make at most
	Made       int  // bytes that the steps of the running run have made
	Held       int  // capacity of the arenas of all registers, bytes
	ArenaLimit int  // how long the arena of the running step may become without asking; a value above MaxValueSize always asks
	CanSplit   bool // the run may be done again with fewer rows
}

// Reserve makes room in out.Arena for a value of n bytes. Kernels call it if their results may be
// much longer than their arguments. It fails with 54000 (program_limit_exceeded) above
// MaxValueSize, and with 53200 (out_of_memory) when the statement's memory is used up.
func (e *Env) Reserve(out *vector.Vector, n int) error {
	if len(out.Arena)+n <= e.Text.ArenaLimit {
		return nil
	}
	return e.grow(out, n)
}

func (e *Env) grow(out *vector.Vector, n int) error {
	if err := e.ask(n, len(out.Arena)+n); err != nil {
		return err
	}
	return e.growArena(out, n)
}

// CheckSize checks the limits of Reserve after a value has been appended to out.Arena at the offset
// at. It is for kernels whose results are about as long as their arguments.
func (e *Env) CheckSize(out *vector.Vector, at int) error {
	if len(out.Arena) <= e.Text.ArenaLimit {
		return nil
	}
	// What append has taken is all charged: the next values ask when it takes more.
	return e.ask(len(out.Arena)-at, max(len(out.Arena), min(cap(out.Arena), at+MaxValueSize)))
}

// ask asks for an arena of size bytes that ends in a value of n bytes.
func (e *Env) ask(n, size int) error {
	t := &e.Text
	switch {
	case n > MaxValueSize:
		return TooLarge()
	case t.CanSplit, e.Q == nil:
		return ErrBatchTooLarge
	case size > math.MaxUint32:
		return sqlerr.New(sqlerr.OutOfMemory, "out of memory").WithDetail("The text of one batch of rows exceeds 4 GB.")
	}
	if err := e.Charge(t.Held + size); err != nil {
		return err
	}
	t.ArenaLimit = size
	return nil
}

// Charge sets the program's share of the statement's memory to n bytes. While constants are folded
// there is no statement, and n may be at most MaxUncharged.
func (e *Env) Charge(n int) error {
	if n <= MaxUncharged {
		n = 0
	}
	if n > 0 && e.Q == nil {
		return ErrBatchTooLarge
	}
	if e.account == nil {
		if n == 0 {
			return nil
		}
		e.account = e.Q.Text.Child("expression")
	}
	return e.account.Set(int64(n))
}

// Charged reports whether the Env has charged the statement for memory.
func (e *Env) Charged() bool { return e.account != nil }

// Release gives back all that was charged.
func (e *Env) Release() {
	if e.account != nil {
		e.account.Close()
	}
}
