package system

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// kernelPolicyViolation computes function.PolicyViolation.
func kernelPolicyViolation(_ *kernel.Env, _ *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	if selected := rows.Selection(); len(selected) > 0 {
		return sqlerr.New(sqlerr.InsufficientPrivilege, "%s", args[0].Bytes(int(selected[0])))
	}
	return nil
}
