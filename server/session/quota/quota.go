package quota

import "github.com/dejaq/fasti/executor/base/op"

// guaranteedBytes is the part of a quota that needs nothing from the node's budget. Ordinary
// sessions therefore keep working when others have used that budget up.
const guaranteedBytes = 2 << 20

// Quota is a session's share of one of the node's budgets: at most half of it.
type Quota struct {
	used, limit int64
	account     *op.Account
}

// New returns an empty share of budget.
func New(budget *op.Account) Quota {
	return Quota{limit: budget.Limit() / 2, account: budget.Child("session")}
}

// Grow adds bytes, and reports whether they fit. A negative number always does.
func (q *Quota) Grow(bytes int64) bool {
	used := q.used + bytes
	if used > q.limit || q.account.Set(max(0, used-guaranteedBytes)) != nil {
		return false
	}
	q.used = used
	return true
}

// Used returns the bytes that are charged.
func (q *Quota) Used() int64 { return q.used }

// Limit returns the most bytes that the session may have.
func (q *Quota) Limit() int64 { return q.limit }

// Close returns everything to the node's budget.
func (q *Quota) Close() { q.account.Close() }
