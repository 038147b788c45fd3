package join

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// A join reads its right side first, whereas PostgreSQL runs a subquery only when a row needs it.
// This file keeps that order from failing a statement such as
//
//	SELECT total / (SELECT 1 / count(*) FROM shares) FROM orders WHERE state = 'none'

// IsDataError reports whether err is caused by the rows that a query has read, and so leaves the
// transaction as it was.
func IsDataError(err error) bool {
	return err != nil && (op.IsRowError(err) || sqlerr.Code(err) == sqlerr.CardinalityViolation)
}

// DeferErrors makes the joins report a data error of the right side only if their left side has a
// row. It must be called before Open, and only if the right side has no side effects.
func (b *Build) DeferErrors() { b.defersErrors = true }

// undeferred returns err, or nil if err has to wait for a left row.
func (b *Build) undeferred(err error) error {
	if b.defersErrors && IsDataError(err) {
		return nil
	}
	return err
}

// fail ends the join after its right side has failed. It returns that error unless no row needs it.
func (j *Join) fail(rightErr error) error {
	if j.ended = true; j.build.undeferred(rightErr) != nil {
		return rightErr
	}
	if b, err := j.left.Next(); b == nil || err != nil {
		return err
	}
	return rightErr
}
