package expr

import (
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/function"
)

// Effect says how a user could notice an evaluation whose value nobody needed. Effects are ordered,
// and the effect of a tree is the greatest of its nodes.
type Effect uint8

const (
	// Pure expressions may be evaluated early, and for any rows.
	Pure Effect = iota
	// Fails marks a built-in function that refuses ordinary values, such as a division by a column.
	// It leaves no trace, so it may be tried early if its error is held back.
	Fails
	// Raises marks a user-defined function that is not volatile. It can raise errors and notices.
	Raises
	// Acts marks a function that may write, lock, notify, sleep or advance a sequence.
	Acts
)

// EffectOf returns the greatest effect of the expressions, which may be nil.
func EffectOf(all ...Expr) Effect {
	effect := Pure
	for _, e := range all {
		if e == nil {
			continue
		}
		Walk(e, func(n Expr) bool {
			if c, ok := n.(Call); ok {
				effect = max(effect, effectOfCall(c))
			}
			return effect != Acts
		})
	}
	return effect
}

func effectOfCall(c Call) Effect {
	sig := function.ByID(c.Func)
	switch {
	case sig == nil || sig.Total:
		return Pure
	case sig.Volatility == function.Volatile:
		return Acts
	case sig.Routine != 0:
		return Raises
	case refusesOrdinaryValues(sig, c):
		return Fails
	}
	return Pure
}

// refusesOrdinaryValues reports whether statements usually guard a call against some arguments. Not
// being total says too little: sums overflow and strings grow too long, but no query relies on
// avoiding that.
func refusesOrdinaryValues(sig *function.Signature, c Call) bool {
	switch sig.Name {
	case "cast":
		return len(c.Args) > 0 && c.Args[0].Type().IsString() && !c.T.IsString() || sig.Args[0] == types.JSONB
	case "/", "%", "div", "mod":
		if len(c.Args) != 2 {
			return false
		}
		divisor, isLiteral := c.Args[1].(Const)
		isNonzero := isLiteral && (divisor.T.ID == types.Int4 || divisor.T.ID == types.Int8) && divisor.Value.I != 0
		return !isNonzero && (!IsConstant(c.Args[1]) || IsConstant(c.Args[0]))
	case "sqrt", "ln", "log", "log10", "asin", "acos", "to_date", "to_number", "json_array_length", "jsonb_array_length":
		return true
	}
	return false
}

// HasRowEffect reports whether e acts or may raise for one row and not for another. It is false for
// tenant = current_tenant(), whose stable function gets the same arguments for every row.
func HasRowEffect(e Expr) bool {
	return Any(e, func(n Expr) bool {
		c, ok := n.(Call)
		return ok && effectOfCall(c) >= Raises && !IsConstant(c)
	})
}
