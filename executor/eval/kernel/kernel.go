package kernel

import (
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/value"
)

// Func is a kernel: it computes one signature for a batch. out is a Flat vector of the right Kind
// with its own memory for rows.N rows. Its spans and bits are zero and its arena is empty; other
// slots hold old values. args are Flat or Const, never Scaled, and must not be modified. The kernel
// may compute rows that are not selected, but must not fail on them. The package comment says who
// handles NULL.
type Func func(e *Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error

// Entry says how a signature is computed.
type Entry struct {
	// Kernel or Bind is set; Bind makes a kernel for one place in a program.
	Kernel Func
	Bind   func(s Site) Func
	// Scaled makes a kernel for numerics of one scale that is tried first; nil for none,
	// and so may be what it makes. The signature is strict.
	Scaled func(s Site) ScaledFunc
	// Rows: a row kernel, else a bulk kernel.
	Rows bool
	// Alias: the result's spans lie in the arena of the first argument.
	Alias bool
	// PerValue: depends on the value of the first argument only, the others are
	// constant or absent: on a Dict vector it runs once per dictionary entry.
	PerValue bool
	// Same: the result is the first argument as it is.
	Same bool
	// Before are what to do to the arguments first, nil for nothing: widening of
	// integers, taking dates for timestamps.
	Before []*Conversion
}

// Conversion is a bulk kernel of one argument that no signature has: it is
// total, keeps NULL and is shared like any call.
type Conversion struct {
	Name   string
	To     types.ID // a type of the kind that it gives
	Kernel Func
	Stable bool // asks the session's time zone
}

// Site is a place in a program at which a kernel is bound.
type Site struct {
	Sig     *function.Signature
	Args    []types.Type // the types the arguments have
	Type    types.Type   // of the result, with its modifier
	Compile Compiler
}

// Compiler compiles an expression over columns of the types in, for a kernel that evaluates
// expressions of its own. For example, the cast of an array casts each element.
type Compiler func(e expr.Expr, in []types.Type) (Subprogram, error)

// Subprogram is an expression that a Compiler has compiled.
type Subprogram interface {
	// Eval evaluates it on b, with the statement and the settings of the calling kernel. The
	// result is Flat or Const and is valid until the next call.
	Eval(caller *Env, b *vector.Batch) (*vector.Vector, error)
}

// Env gives a kernel the statement, the settings, scratch memory and the limits on its work. Each
// program has its own.
type Env struct {
	// Q is the statement; nil while constants are folded.
	Q *op.Context
	// Values are the session's settings, never nil.
	Values *value.Settings
	own    *value.Settings // the copy of UseSettings, which each statement overwrites

	Text    TextBudget
	account *op.Account // of the program; nil until it keeps much text
	worked  int         // bytes and elements of long values since the last check
	given   int         // bytes of text in the rows that AppendRow has appended since it charged them
	ended   error       // of progress, for Call to return

	Buf  []byte // scratch of row kernels
	Buf2 []byte

	Aligned vector.Vector // an argument of a scaled kernel at another scale

	zone   value.ZoneMemo // of zoneOf, the session's
	zoneOf *time.Location
}

// Attach makes q the statement. Memory is charged to it from now on.
func (e *Env) Attach(q *op.Context) {
	if e.Q != q {
		e.Q, e.account = q, nil
	}
}

// UseSettings makes a copy of s the settings. Long work in sql/value then reports to this Env.
func (e *Env) UseSettings(s *value.Settings) {
	if e.own == nil {
		e.own = &value.Settings{Progress: e.progress}
	}
	progress := e.own.Progress
	*e.own = *s
	e.own.Progress, e.Values = progress, e.own
}

// SessionZone returns the converter for the session's time zone.
func (e *Env) SessionZone() *value.ZoneMemo {
	if e.zoneOf != e.Values.Zone {
		e.zone, e.zoneOf = value.NewZoneMemo(e.Values.Zone), e.Values.Zone
	}
	return &e.zone
}

// Call runs a kernel. An error of progress takes precedence, because it may have caused any other.
func (e *Env) Call(k Func, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	err := k(e, out, args, rows)
	if e.ended != nil {
		err, e.ended = e.ended, nil
	}
	return err
}

// ScaledFunc computes a strict signature in bulk over numerics that have one scale. Such an
// argument is Scaled, or Const with the coefficient in I64[0] and the scale in Exp. Other arguments
// and out are as for a Func, except that a numeric out is Scaled and the kernel sets its Exp. The
// kernel returns false when a result is too large, has another scale or is an error. The
// signature's Func then computes the batch again.
type ScaledFunc func(e *Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) bool
