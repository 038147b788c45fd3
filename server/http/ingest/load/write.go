package load

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/privilege"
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
	// maxRowSplits bounds the search for bad rows in a request. Beyond it, a range of rows that the
	// database refuses is rejected as a whole.
	maxRowSplits = 5000
)

// errExisting is also the answer to a mere repeat, because the role may not learn the stored values.
var errExisting = sqlerr.New(sqlerr.UniqueViolation, "a row of this series and time exists, and adding or replacing its fields needs SELECT and UPDATE")

// rowRange is the rows [from, to) of a plan. One statement writes them.
type rowRange struct {
	*plan
	from, to int
}

func (r rowRange) points() int { return int(r.rows[r.to] - r.rows[r.from]) }

// writeTables writes the accepted points.
func (l *loader) writeTables(ctx context.Context, plans []*plan) error {
	for _, p := range plans {
		if colliding := p.arrange(l.batch); len(colliding) > 0 {
			l.reject(p.Name, len(colliding), errOtherSeries)
			for _, i := range colliding {
				l.batch.ListLine(int(p.Points[i].Line), describe(errOtherSeries))
			}
		}
	}
	if err := l.checkQuotas(plans); err != nil {
		return err
	}
	for len(plans) > 0 {
		var now, later []*plan
		for _, p := range plans {
			parts, rest := p.splitByDefaults(l.batch)
			if now = append(now, parts...); rest != nil && l.isAtomic {
				l.reject(p.Name, len(p.accepted), errManyDefaultSets)
			} else if rest != nil {
				later = append(later, rest)
			}
		}
		if l.isAtomic && l.batch.Rejected > 0 {
			return nil
		}
		if err := l.writeTransactions(ctx, divide(now)); err != nil {
			return err
		}
		plans = later
	}
	return nil
}

// writeTransactions runs the transactions of a large request concurrently, so that one of them computes while
// another waits for the disk or for other nodes.
func (l *loader) writeTransactions(ctx context.Context, transactions [][]rowRange) (err error) {
	if l.isAtomic {
		transactions = [][]rowRange{slices.Concat(transactions...)}
	}
	release, ok := l.writers.admit(ctx, transactions, true)
	if !ok {
		return context.Cause(ctx)
	}
	defer release()
	var next atomic.Int64
	work := func(ctx context.Context, s *session.Direct) error {
		w := &writer{loader: l, session: s}
		s.ExceedQuotas(l.isAdmitted)
		for i := next.Add(1) - 1; i < int64(len(transactions)); i = next.Add(1) - 1 {
			if err := w.write(ctx, transactions[i], false); err != nil {
				next.Store(int64(len(transactions))) // the sender has to repeat the request anyway
				return err
			}
		}
		return nil
	}
	var group errgroup.Group
	for i := 1; i < min(len(transactions), maxWriters) && !l.isSerial; i++ {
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

// writer runs transactions on one session.
type writer struct {
	*loader
	session  *session.Direct
	encoder  rowEncoder
	ordinals []int
	// passed counts for each statement of the last transaction the rows that existed, and that the role may not update.
	passed []int
}

// write stores rows in one transaction, or in several if some of the rows have to be rejected.
// mayExist says that some of their keys probably exist.
func (w *writer) write(ctx context.Context, ranges []rowRange, mayExist bool) (err error) {
	if len(ranges) == 0 {
		return nil
	}
	if !mayExist {
		w.passed = nil
		err = w.insertRows(ctx, ranges)
		mayExist = sqlerr.Code(err) == sqlerr.UniqueViolation || isConflict(err)
	}
	for attempt := 0; mayExist; attempt++ {
		if err = w.runStatements(ctx, ranges, w.upsertStatement); !isConflict(err) || attempt == maxAttempts {
			break
		}
		if err := backOff(ctx, attempt); err != nil {
			return err
		}
	}
	r := ranges[0]
	switch {
	case err == nil:
		for i, r := range ranges {
			stored := r.points()
			if len(w.passed) > 0 && w.passed[i] > 0 {
				stored -= w.passed[i]
				w.reject(r.Name, w.passed[i], errExisting)
			}
			w.mu.Lock()
			w.result.Stored += stored
			w.mu.Unlock()
		}
		return nil
	case !isPermanent(err) && !w.isFullTooLate(err):
		return err
	case w.isAtomic && slices.ContainsFunc(ranges, func(r rowRange) bool { return !w.isCurrent(r.plan) }):
		return errTableChanged
	case w.isAtomic: // a search for the bad row would store the others
		for _, r := range ranges {
			w.reject(r.Name, r.points(), err)
		}
		return nil
	case len(ranges) > 1:
		return w.writeHalves(ctx, ranges[:len(ranges)/2], ranges[len(ranges)/2:], mayExist)
	case !w.isCurrent(r.plan):
		return errTableChanged // the rows may fit the new definition
	case (IsRowError(err) || w.isFullTooLate(err)) && r.to-r.from > 1 && w.rowSplits.Add(1) <= maxRowSplits:
		middle := (r.from + r.to) / 2
		return w.writeHalves(ctx, []rowRange{{r.plan, r.from, middle}}, []rowRange{{r.plan, middle, r.to}}, mayExist)
	}
	w.reject(r.Name, r.points(), err)
	w.listRows(r, err)
	return nil
}

// listRows lists the lines of the points in rejected rows.
func (w *writer) listRows(r rowRange, reason error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	reason = describe(reason)
	for _, i := range r.accepted[r.rows[r.from]:r.rows[r.to]] {
		w.batch.ListLine(int(r.Points[i].Line), reason)
	}
}

func (w *writer) writeHalves(ctx context.Context, first, second []rowRange, mayExist bool) error {
	if err := w.write(ctx, first, mayExist); err != nil {
		return err
	}
	return w.write(ctx, second, mayExist)
}

// isCurrent reports whether a plan's table still has the columns that it was planned with. Columns
// that were added since do not matter.
func (w *writer) isCurrent(p *plan) bool {
	now, then := w.view().Table(w.namespace, p.Name), p.target
	return now == then || now != nil && now.ID == then.ID && len(now.Columns) >= len(then.Columns) &&
		slices.EqualFunc(now.Columns[:len(then.Columns)], then.Columns, func(a, b schema.Column) bool {
			return a.Name == b.Name && a.Type.ID == b.Type.ID
		})
}

func columnList(columns []column) string {
	names := make([]string, len(columns))
	for i, c := range columns {
		names[i] = quote(c.name)
	}
	return strings.Join(names, ", ")
}

// needsPlan reports whether rows must be inserted by an SQL statement.
func (w *writer) needsPlan(r rowRange) bool {
	w.ordinals = r.appendOrdinals(w.ordinals[:0])
	return w.session.NeedsPlan(r.target, w.ordinals) || slices.ContainsFunc(r.written, func(i int32) bool { return r.columns[i].parsedAs != "" })
}

// insertRows inserts rows in one transaction, which fails if any of their keys exists.
func (w *writer) insertRows(ctx context.Context, ranges []rowRange) error {
	if slices.ContainsFunc(ranges, w.needsPlan) {
		return w.runStatements(ctx, ranges, w.insertStatement)
	}
	return w.session.InsertAll(ctx, func(yield func(session.TableRows) bool) {
		for _, r := range ranges {
			w.ordinals = r.appendOrdinals(w.ordinals[:0])
			if !yield(session.TableRows{Table: r.target, Ordinals: w.ordinals, Values: w.encoder.encode(w.batch, r)}) {
				return
			}
		}
	})
}

// runStatements runs a statement for each range, in one transaction.
func (w *writer) runStatements(ctx context.Context, ranges []rowRange, statement func(*plan) string) error {
	if err := w.session.Exec(ctx, "BEGIN"); err != nil {
		return err
	}
	w.passed = make([]int, len(ranges))
	before := w.view()
	for i, r := range ranges {
		inserted, err := w.session.Rows(ctx, statement(r.plan), w.columnArrays(r)...)
		if err != nil {
			return cmp.Or(w.session.Exec(ctx, "ROLLBACK"), err)
		}
		if len(inserted) > 0 { // an upsert that may pass over rows returns a count
			passed := r.to - r.from - int(inserted[0][0].I)
			if passed > 0 && w.mayUpdate(r.plan) {
				return cmp.Or[error](w.session.Exec(ctx, "ROLLBACK"), errOtherSeries)
			}
			if w.passed[i] = passed; passed > 0 && w.isAtomic {
				return cmp.Or[error](w.session.Exec(ctx, "ROLLBACK"), errExisting)
			}
		}
	}
	// The tables are locked now. A column that has become an integer would have rounded its values.
	if slices.ContainsFunc(ranges, func(r rowRange) bool { return !w.isCurrent(r.plan) }) {
		return cmp.Or(w.session.Exec(ctx, "ROLLBACK"), errTableChanged)
	}
	// Another request may have stored rows with a new tag, which the statements have not compared.
	now := w.view()
	hasNewTag := func(r rowRange) bool {
		return !slices.Equal(w.seriesColumnsIn(before, r.plan), w.seriesColumnsIn(now, r.plan))
	}
	if now.TablesRev() != before.TablesRev() && slices.ContainsFunc(ranges, hasNewTag) {
		return cmp.Or[error](w.session.Exec(ctx, "ROLLBACK"), sqlerr.New(sqlerr.SerializationFailure, "a tag was added concurrently"))
	}
	return w.session.Exec(ctx, "COMMIT")
}

// insertStatement returns an INSERT that takes one array for each column.
func (w *writer) insertStatement(p *plan) string {
	columns := p.writtenColumns()
	arrays, values := make([]string, len(columns)), make([]string, len(columns))
	for i, c := range columns {
		if arrays[i], values[i] = fmt.Sprintf("$%d::%s[]", i+1, types.Of(c.typ)), quote(c.name); c.parsedAs != "" {
			values[i] += "::" + c.parsedAs
		}
	}
	// A point may set an identity column, as COPY may. Row-level security rules out COPY, so the
	// stricter rule of INSERT applies there.
	overriding := "OVERRIDING SYSTEM VALUE"
	if privilege.RowSecurityApplies(w.view(), w.role, p.target) {
		overriding = ""
	}
	return fmt.Sprintf("INSERT INTO %s AS stored (%s) %s SELECT %s FROM unnest(%s) AS points (%[2]s)",
		w.qualified(p.Name), columnList(columns), overriding, strings.Join(values, ", "), strings.Join(arrays, ", "))
}

// upsertStatement is insertStatement that merges the rows into those that exist.
func (w *writer) upsertStatement(p *plan) string {
	if p.key == nil {
		return w.insertStatement(p)
	}
	var key, updates, sameTags []string
	for _, i := range p.key {
		key = append(key, quote(p.target.Columns[i].Name))
	}
	for _, c := range p.writtenColumns() {
		// As in InfluxDB, the row keeps the fields that the new point does not have. Updating
		// a column that is GENERATED ALWAYS would fail the statement, and with it the new points.
		if name := quote(c.name); !slices.Contains(key, name) && p.target.Columns[c.ordinal].Identity != schema.IdentityAlways {
			updates = append(updates, fmt.Sprintf("%[1]s = coalesce(excluded.%[1]s, stored.%[1]s)", name))
		}
	}
	// A role that may only insert must still get its new points stored when it repeats a request. The clause names the
	// primary key, because it would otherwise also drop the rows that another unique constraint refuses.
	keep := w.insertStatement(p) + " ON CONFLICT ON CONSTRAINT " + quote(bind.AnyPrimaryKey) + " DO NOTHING"
	target := " ON CONFLICT (" + strings.Join(key, ", ") + ") DO "
	if !slices.Equal(p.key, p.target.PrimaryKey()) {
		keep = w.insertStatement(p) + target + "NOTHING"
		// Naming the columns needs SELECT. No other constraint can be meant if there is no other.
		isUnique := func(x schema.Index) bool { return x.Unique && !slices.Equal(x.Columns(), p.key) }
		if len(p.target.PrimaryKey()) == 0 && !slices.ContainsFunc(p.target.Indexes, isUnique) {
			keep = w.insertStatement(p) + " ON CONFLICT DO NOTHING"
		}
	}
	for _, name := range w.seriesColumnsIn(w.view(), p) {
		sameTags = append(sameTags, fmt.Sprintf("stored.%[1]s::text IS NOT DISTINCT FROM excluded.%[1]s::text", quote(name)))
	}
	if len(updates) == 0 && len(sameTags) > 0 { // only an update compares the tags
		updates = append(updates, fmt.Sprintf("%[1]s = stored.%[1]s", quote(p.target.Columns[p.time].Name)))
	}
	counted := func(statement string) string {
		return "WITH inserted AS (" + statement + " RETURNING 1) SELECT pg_catalog.count(*) FROM inserted"
	}
	update := w.insertStatement(p) + target + "UPDATE SET " + strings.Join(updates, ", ")
	switch {
	case len(updates) == 0:
		return keep
	case !w.mayUpdate(p):
		return counted(keep) // comparing the values would tell the role something about rows that it may not read
	case len(sameTags) > 0:
		return counted(update + " WHERE " + strings.Join(sameTags, " AND "))
	}
	return update
}

// seriesColumnsIn returns the seriesColumns of a plan's table in some state of the catalog.
func (w *writer) seriesColumnsIn(view *catalog.View, p *plan) []string {
	return p.seriesColumns(cmp.Or(view.Table(w.namespace, p.Name), p.target))
}

func (w *writer) mayUpdate(p *plan) bool {
	const needed = schema.Select | schema.Update
	have, _ := privilege.Rights(w.view(), w.role, privilege.Table(p.target))
	return have&needed == needed
}

// columnArrays returns the parameters of insertStatement.
func (w *writer) columnArrays(r rowRange) (arrays []vector.Datum) {
	var array nested.Builder
	for _, v := range w.encoder.encode(w.batch, r) {
		array.Reset(v.Kind)
		for row := range v.Len {
			array.AppendRow(v, row)
		}
		arrays = append(arrays, vector.StringDatum(string(array.AppendTo(nil))))
	}
	return arrays
}
