package op

import (
	"fmt"
	"math"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/base/invariants"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// accountStep is how much an account takes from its parent at once, in bytes:
// the parent's atomic is touched seldom.
const accountStep = 64 << 10

// Account counts the bytes that one operator keeps, under the limits of its
// statement and of the node. Only its owner calls it, but for the accounts that
// NewAccount returns, of the statement and the node, which are shared by the
// operators and statements below them.
type Account struct {
	parent   *Account
	operator string // who keeps the bytes, for the error
	used     int64  // bytes of an operator, ≤ reserved
	reserved int64  // bytes that an operator has taken from the parent
	most     int64  // the most that used has been

	limit     int64        // of a shared account, bytes
	spare     int64        // bytes of the parent that a shared account leaves to the others
	isNode    bool         // the parent of all budgets
	statement bool         // a shared account of one statement
	total     atomic.Int64 // what a shared account's children have taken
	peak      atomic.Int64 // the most that total has been
}

// NewAccount returns a shared account that may use limit bytes, and these count
// under parent too, which may be nil.
func NewAccount(parent *Account, limit int64) *Account { return &Account{parent: parent, limit: limit} }

// NewNodeAccounts returns the shared accounts of a node's statements and of all its other work for clients.
// Together they may use total bytes. The other work leaves a quarter of the statements' limit free, so
// that it cannot make short statements fail.
func NewNodeAccounts(total, statementLimit int64) (statements, others *Account) {
	node := &Account{limit: total, isNode: true}
	return NewAccount(node, statementLimit), &Account{parent: node, limit: total, spare: statementLimit / 4}
}

// Take takes n bytes from a shared account, for an owner that keeps its own count. It returns false,
// and takes nothing, if they do not fit. A nil account has no limit.
func (a *Account) Take(n int64) bool { return a.take(n, 0) == nil }

// Child returns the account of an operator beside or below a; operator is its
// name in the error ("sort").
func (a *Account) Child(operator string) *Account {
	if a.limit == 0 {
		a = a.parent
	}
	return &Account{parent: a, operator: operator}
}

// take takes n bytes from a shared account and those above; it returns the one
// that has them not, nil when all have. spare bytes of a must stay free.
func (a *Account) take(n, spare int64) *Account {
	if a == nil {
		return nil
	}
	total := a.total.Add(n)
	if total > a.limit-spare {
		a.total.Add(-n)
		return a
	}
	if over := a.parent.take(n, a.spare); over != nil {
		a.total.Add(-n)
		return over
	}
	for p := a.peak.Load(); total > p && !a.peak.CompareAndSwap(p, total); p = a.peak.Load() {
	}
	return nil
}

// Release gives back bytes that Take has taken.
func (a *Account) Release(n int64) {
	for ; a != nil; a = a.parent {
		a.total.Add(-n)
	}
}

// drain gives back what the children of a shared account have left in it.
func (a *Account) drain() {
	if n := a.total.Swap(0); a.parent != nil {
		a.parent.Release(n)
	}
}

// Grow takes n more bytes. It returns false, and takes nothing, when the
// statement or the node would exceed its limit.
func (a *Account) Grow(n int64) bool { return a.grow(n) == nil }

func (a *Account) grow(n int64) (over *Account) {
	if a.used+n > a.reserved {
		step := (a.used + n - a.reserved + accountStep - 1) / accountStep * accountStep
		if over := a.parent.take(step, 0); over != nil {
			return over
		}
		a.reserved += step
	}
	a.used += n
	a.most = max(a.most, a.used)
	return nil
}

// crowdsNode reports whether a large operator, by growing to n bytes, would take memory from the last
// quarter of the node's budget. An operator that can spill leaves that quarter alone. Otherwise one
// heavy query would make the short statements of a queue fail.
//
// Operators report their size after they have grown, and their arrays and hash tables grow by doubling.
// So there must be room for another n bytes.
func (a *Account) crowdsNode(n int64) bool {
	statements := a
	for statements.parent != nil && !statements.parent.isNode {
		statements = statements.parent
	}
	if statements.statement || n <= statements.limit/64 {
		return false
	}
	// The other kinds of work may have left less in the parent than the statements have in their own budget.
	for shared := statements; shared != nil; shared = shared.parent {
		if shared.total.Load()+2*n-a.reserved > shared.limit-statements.limit/4 {
			return true
		}
	}
	return false
}

// Overshoot counts memory that an operator goes on holding although Keep has refused it, n bytes in all,
// so that other operators do not plan with it. It leaves a quarter of each budget free, and never fails.
func (a *Account) Overshoot(n int64) {
	if extra := min(n-a.used, a.parent.Room()); extra > 0 {
		a.Grow(extra)
	}
}

// Room returns how many bytes a shared account and those above it can spare if each keeps a quarter of its
// budget free. The result may be negative.
func (a *Account) Room() int64 {
	room := int64(math.MaxInt64)
	for ; a != nil; a = a.parent {
		room = min(room, a.limit/4*3-a.total.Load())
	}
	return room
}

// Shrink gives n bytes back.
func (a *Account) Shrink(n int64) {
	a.used -= n
	invariants.Check(a.used >= 0, "account of %s below zero: %d", a.operator, a.used)
	if spare := (a.reserved - a.used) / accountStep * accountStep; spare > 0 {
		a.reserved -= spare
		a.parent.Release(spare)
	}
}

// Set grows or shrinks the account to n bytes. Over a limit it changes nothing
// and returns 53200.
func (a *Account) Set(n int64) error {
	if n <= a.used {
		a.Shrink(a.used - n)
		return nil
	}
	if over := a.grow(n - a.used); over != nil {
		return a.exceeded(n, over)
	}
	return nil
}

// exceeded is the error of an operator that wants to keep n bytes and may not.
func (a *Account) exceeded(n int64, over *Account) error {
	e := sqlerr.New(sqlerr.OutOfMemory, "out of memory").
		WithHint("Reduce the rows or groups that the statement keeps, or raise max_query_memory.")
	if over.statement {
		return e.WithDetail("The %s of this statement needs %s, and the statement may use %s in all.", a.operator, size(n), size(over.limit))
	}
	if over.isNode {
		return e.WithDetail("The %s of this statement needs %s, and all statements, sessions and requests together may use %s.", a.operator, size(n), size(over.limit)).
			WithHint("Try again when the node is less busy, or raise --max-memory.")
	}
	return e.WithDetail("The %s of this statement needs %s, and all statements together may use %s.", a.operator, size(n), size(over.limit))
}

func size(n int64) string {
	if n >= 1<<20 {
		return fmt.Sprintf("%d MB", (n+1<<20-1)>>20)
	}
	return fmt.Sprintf("%d kB", (n+1<<10-1)>>10)
}

// Limit returns how many bytes a shared account may use.
func (a *Account) Limit() int64 { return a.limit }

// Used returns the bytes taken: of a shared account what its children have
// reserved.
func (a *Account) Used() int64 {
	if a.limit > 0 {
		return a.total.Load()
	}
	return a.used
}

// Peak returns the most bytes that the account has held: of a shared account what
// its children had reserved.
func (a *Account) Peak() int64 {
	switch {
	case a == nil:
		return 0
	case a.limit > 0:
		return a.peak.Load()
	}
	return a.most
}

// Close gives everything back. It may be called on a nil account, and again.
func (a *Account) Close() {
	if a == nil || a.limit > 0 {
		return
	}
	a.parent.Release(a.reserved)
	a.used, a.reserved = 0, 0
}
