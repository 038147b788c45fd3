package rules

import (
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

const (
	unknownRows = estimate.UnknownRows
	equalShare  = estimate.EqualShare
)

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

// share guesses the fraction of rows that conditions keep, from their form alone.
func share(conds []expr.Expr) float64 {
	s := 1.0
	for _, c := range conds {
		switch call, _ := c.(expr.Call); {
		case call.Func == function.Unexpired: // expired rows are soon removed, so nearly all rows pass
		case equality(c):
			s *= equalShare
		default:
			s *= estimate.OtherShare
		}
	}
	return s
}
