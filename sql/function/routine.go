package function

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/meta/types"
)

// routinePrefix begins the ID of a user-defined function. No built-in name contains a space.
const routinePrefix = "routine "

// RoutineID returns the ID that stands for a user-defined function or aggregate in a plan. The ID holds all that
// the planner needs to know about the function, so ByID needs no catalog.
//
// An immutable function counts as stable, because the planner folds immutable calls and cannot run
// a function's body.
func RoutineID(oid uint32, name string, v Volatility, strict bool, kind Kind) ID {
	flags := []byte("s--")
	if v == Volatile {
		flags[0] = 'v'
	}
	if strict {
		flags[1] = 's'
	}
	switch kind {
	case SetReturning:
		flags[2] = 'r'
	case Aggregate:
		flags[2] = 'a'
	default:
	}
	return ID(fmt.Sprintf("%s%d %s %s", routinePrefix, oid, flags, name))
}

// IsRoutine reports whether id stands for a user-defined function.
func (id ID) IsRoutine() bool { return strings.HasPrefix(string(id), routinePrefix) }

// routineSignature returns the signature of an ID from RoutineID, or nil if the ID is malformed.
// The signature accepts any arguments, because the binder has already cast them. Its Name has a
// prefix, so that no rule mistakes a user's date_trunc for the built-in one.
func routineSignature(id ID) *Signature {
	parts := strings.SplitN(string(id[len(routinePrefix):]), " ", 3)
	if len(parts) != 3 || len(parts[1]) != 3 {
		return nil
	}
	oid, err := strconv.ParseUint(parts[0], 10, 32)
	if err != nil {
		return nil
	}
	s := &Signature{
		ID: id, Name: routinePrefix + parts[2], Routine: uint32(oid), Args: []types.ID{Any}, Variadic: true,
		Volatility: Stable, Strict: parts[1][1] == 's',
	}
	if parts[1][0] == 'v' {
		s.Volatility = Volatile
	}
	switch parts[1][2] {
	case 'r':
		s.Kind = SetReturning
	case 'a':
		s.Kind = Aggregate
	}
	return s
}

// DisplayName returns the name that users know the function by.
func (s *Signature) DisplayName() string { return strings.TrimPrefix(s.Name, routinePrefix) }
