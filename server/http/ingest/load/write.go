package load

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/protocol/point"
	"github.com/dejaq/fasti/server/service/verdict"
	"github.com/dejaq/fasti/server/session"
	"github.com/dejaq/fasti/sql/sqlerr"
)

const (
	// transactionBytes bounds the estimated size of a transaction's rows, without string fields. A
	// larger transaction does not fit into one Raft entry, and staging it writes its rows twice. The
	// bound also keeps a sparse table from turning a small request into gigabytes of NULLs in memory.
	transactionBytes = 1 << 20
	// maxStatements bounds the tables of a transaction. Each statement costs time for each table
	// that the transaction has written before.
	maxStatements = 400
	// maxWriters bounds the sessions of a request.
	maxWriters = 3
)

// errExisting is also the answer to a mere repeat, because the role may not learn the stored values.
var errExisting = sqlerr.New(sqlerr.UniqueViolation, "a row of this series and time exists, and adding or replacing its fields needs SELECT and UPDATE")

// rowRange is the rows [from, to) of a plan. One statement writes them.
type rowRange struct {
	*plan
	from, to int
}

func (r rowRange) points() int { return int(r.rows[r.to] - r.rows[r.from]) }

// writeTables writes the accepted points. It returns an error if the sender has to repeat the request.
//
// The points that a repeat would double come last, in one transaction. So they are stored only if no repeat is needed.
func (l *loader) writeTables(ctx context.Context, plans []*plan) error {
	var repeatable, others []*plan
	for _, p := range l.admit(plans) {
		p.arrange(l.batch, func(pt point.Point, reason error) {
			l.reject(p.Name, 1, reason)
			l.batch.ListLine(int(pt.Line), verdict.Describe(reason))
		})
		if !l.isAtomic && p.isRepeatable(l.batch) {
			repeatable = append(repeatable, p)
		} else {
			others = append(others, p)
		}
	}
	if err := l.writeTransactions(ctx, divide(repeatable), true); err != nil {
		return err
	}
	if l.postponed != nil || len(others) == 0 || l.isAtomic && l.batch.Rejected > 0 {
		return l.postponed
	}
	return l.writeTransactions(ctx, [][]rowRange{slices.Concat(divide(others)...)}, false)
}

// writeTransactions runs the transactions of a large request concurrently, so that one of them computes while
// another waits for the disk or for other nodes.
func (l *loader) writeTransactions(ctx context.Context, transactions [][]rowRange, isRepeatable bool) (err error) {
	release, ok := l.writers.admit(ctx, transactions, true)
	if !ok {
		return context.Cause(ctx)
	}
	defer release()
	var next atomic.Int64
	work := func(ctx context.Context, s *session.Direct) error {
		w := &writer{loader: l, session: s, isRepeatable: isRepeatable, definitions: map[schema.TableID]*schema.Table{}}
		s.ExceedQuotas(l.isAdmitted)
		for i := next.Add(1) - 1; i < int64(len(transactions)); i = next.Add(1) - 1 {
			if err := w.write(ctx, transactions[i]); err != nil {
				next.Store(int64(len(transactions))) // the sender has to repeat the request anyway
				return err
			}
		}
		return nil
	}
	var group errgroup.Group
	for i := 1; i < min(len(transactions), maxWriters); i++ {
		release, ok := l.writers.admit(ctx, transactions, false)
		if !ok {
			break
		}
		group.Go(func() error {
			defer release()
			// If the role or the node has no connection to spare, the first session does the work.
			hasSession := false
			err := l.db.RunDirect(ctx, l.startup(), func(ctx context.Context, s *session.Direct) error {
				hasSession = true
				return work(ctx, s)
			})
			if !hasSession {
				return nil
			}
			return err
		})
	}
	defer func() { err = cmp.Or(err, group.Wait()) }()
	return work(ctx, l.session)
}

// divide returns the rows of each transaction. No row is in two of them, so their order is free.
func divide(plans []*plan) (transactions [][]rowRange) {
	total := 0
	for _, p := range plans {
		rows, rowBytes := len(p.rows)-1, 24+8*(len(p.builtin)+len(p.written))+p.TagBytes
		parts := 1 + rows*rowBytes/transactionBytes
		for part := range parts {
			r := rowRange{p, rows * part / parts, rows * (part + 1) / parts}
			// The additional row stands for the statement's text, which has a limit too.
			size := (r.to - r.from + 1) * rowBytes
			if n := len(transactions); n == 0 || total+size > transactionBytes || len(transactions[n-1]) == maxStatements {
				transactions, total = append(transactions, nil), 0
			}
			last := &transactions[len(transactions)-1]
			*last, total = append(*last, r), total+size
		}
	}
	return transactions
}
