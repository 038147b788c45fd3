package rules

import (
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

const unknownRows = estimate.UnknownRows

// estimator gives the rules that depend on sizes their estimates.
type estimator struct{ *estimate.Estimator }

func newEstimator(tables estimate.Source) estimator {
	return estimator{&estimate.Estimator{Source: tables}}
}

// of returns the estimated number of rows of n.
func (s estimator) of(n logical.Node) float64 { return s.Of(n).Rows }

// table returns how many rows the table of a scan has.
func (s estimator) table(n *logical.Scan) float64 {
	if n.Virtual {
		return unknownRows
	}
	return s.TableRows(n.Table)
}

func equality(e expr.Expr) bool {
	call, ok := e.(expr.Call)
	if !ok || len(call.Args) != 2 {
		return false
	}
	sig := function.ByID(call.Func)
	return sig != nil && sig.Name == "="
}
