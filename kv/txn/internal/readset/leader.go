package readset

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/scan/packedindex"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/indexkey"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/rowstore"
	"github.com/dejaq/fasti/kv/txn/internal/localscan"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	methodValidateReads = "site.validate"
	// maxValidationSteps bounds the keys that one group looks at for one table, because readers may be
	// waiting for the commit. If a changed shard needs more steps, the read counts as changed.
	maxValidationSteps = 1 << 20
	// maxForeignRows bounds the rows of other groups in an answer.
	maxForeignRows = 2048
	// maxBarrierKeys is up to how many row keys the barrier ignores the writers of other keys.
	maxBarrierKeys = 64
)

// readQuery asks a leader whether spans of a table have a version in (point.present, point.at].
type readQuery struct {
	point read.Point
	spans []readSpan
}

// readAnswer is a leader's answer to a readQuery.
type readAnswer struct {
	changed bool
	// rows has the locators of rows in other groups that index entries in the spans name. If there
	// are more than maxForeignRows, tooManyRows is set.
	rows        [][]byte
	tooManyRows bool
}

// barrierReads describes the query to the barrier.
func (q *readQuery) barrierReads() replica.Reads {
	reads := replica.Reads{Table: q.point.Storage}
	if len(q.spans) <= maxBarrierKeys && !slices.ContainsFunc(q.spans, func(s readSpan) bool { return !s.point }) {
		for i := range q.spans {
			reads.Keys = append(reads.Keys, q.spans[i].rowKey())
		}
	}
	return reads
}

// validateHere answers a query at the leader of a group.
func (e *Env) validateHere(ctx context.Context, g *replica.Group, q *readQuery) (readAnswer, error) {
	local, node := e.Sites.Local, e.Sites.Node
	mark := local.Data.Mark()
	view, err := node.AwaitViews(ctx, q.point.Rev)
	if err == nil {
		err = g.ValidationBarrier(ctx, q.point.At, q.barrierReads())
	}
	if err != nil {
		return readAnswer{}, err
	}
	c := spanChecker{
		ctx: ctx, local: local, rows: g.Rows().Live(), group: g.ID(), since: q.point.Present, until: q.point.At,
		seeker: g.Rows().NewLookupIn(g.Rows().Live()), view: view.PlacedAt(q.point.Storage, q.point.Placement),
	}
	c.answer.changed, err = c.checkGroup(g, c.view, q)
	if err = errors.Join(err, c.close()); err != nil {
		return readAnswer{}, err
	}
	// The check relies on the tombstones and versions since the snapshot not having been collected.
	if local.Shared() {
		return c.answer, node.VerifyGroup(ctx, q.point, mark, g)
	}
	if q.point.Present < g.Horizon() {
		return readAnswer{}, replica.ErrTooOld
	}
	return c.answer, nil
}

// spanChecker looks for versions in (since, until] in one group. Rows are packed into parts only
// below the horizon, so each such change is a version. The exception is a part that an insert into a
// table without a primary key has written, which no span of row keys can contain.
type spanChecker struct {
	ctx          context.Context
	local        *localscan.Env
	rows         *mvcc.View
	group        schema.GroupID
	view         *cluster.View
	since, until schema.Timestamp
	seeker       *rowstore.Lookup
	it           *mvcc.Scanner      // nil until a range needs it
	pages        *packedindex.Pages // nil until a span of an index needs it
	// listed has a scanner of snapshot for each index that a marked shard has needed.
	listed   map[schema.TableID]*packedindex.Scanner
	snapshot *mvcc.View
	steps    int
	answer   readAnswer
}

func (c *spanChecker) close() (err error) {
	if c.it != nil {
		err = c.it.Close()
	}
	if c.pages != nil {
		err = errors.Join(err, c.pages.Close())
	}
	for _, s := range c.listed {
		err = errors.Join(err, s.Close())
	}
	if c.snapshot != nil {
		err = errors.Join(err, c.snapshot.Close())
	}
	return errors.Join(err, c.seeker.Close())
}

func (c *spanChecker) checkGroup(g *replica.Group, view *cluster.View, q *readQuery) (changed bool, err error) {
	// The leader knows which times of which shards have changed. Most spans need no further look.
	changes := map[schema.ShardID][]mvcc.TimeSpan{}
	var changedShards []schema.Shard
	for _, change := range g.Changes(nil, q.point.Storage, c.since) {
		// The view has every shard with commits up to until (X1).
		if s, ok := view.Shard(change.Shard); ok && !s.ID.Index() {
			if changes[s.ID] = append(changes[s.ID], change.Times); len(changes[s.ID]) == 1 {
				changedShards = append(changedShards, s)
			}
		}
	}
	var allShards []replica.ShardStat
	for i := range q.spans {
		span := &q.spans[i]
		if span.apart {
			// The rows of these entries may have changed even if their own shard has not.
			if allShards == nil {
				allShards = g.Shards(q.point.Storage)
			}
			for j := range allShards {
				if changed, err = c.checkSpan(span, allShards[j].ID); changed || err != nil {
					return changed, err
				}
			}
			continue
		}
		for j := range changedShards {
			if s := &changedShards[j]; span.meets(s, changes[s.ID]) {
				if changed, err = c.checkSpan(span, s.ID); changed || err != nil {
					return changed, err
				}
			}
		}
	}
	return false, nil
}

// meets reports whether the span includes one of the times at which a shard has changed.
func (s *readSpan) meets(shard *schema.Shard, changed []mvcc.TimeSpan) bool {
	if shard.ID.Partition == schema.NullPartition {
		return s.nulls
	}
	inShard := s.times.Clip(read.SliceTimes(shard))
	return slices.ContainsFunc(changed, func(times mvcc.TimeSpan) bool {
		r := inShard.Clip(times)
		return r.Lo < r.Hi
	})
}

// checkSpan reports whether a span has changed in a shard.
func (c *spanChecker) checkSpan(span *readSpan, shard schema.ShardID) (changed bool, err error) {
	prefix := slices.Clip(keys.AppendRowPrefix(nil, c.group, shard))
	switch c.steps++; {
	case c.steps > maxValidationSteps:
		return true, nil
	case span.point:
		return c.checkRow(append(prefix, span.rowKey()...))
	case span.index != 0:
		prefix = slices.Clip(keys.AppendIndexPrefix(nil, c.group, shard))
	case span.from == "" && span.to == "":
		return true, nil // the caller has seen a change at the span's times
	}
	from, to := keys.Bounds(prefix)
	if span.from != "" {
		from = append(prefix, span.from...)
	}
	if span.to != "" {
		to = append(prefix, span.to...)
	}
	if bytes.Compare(from, to) >= 0 {
		return false, nil
	}
	if changed, err = c.checkStoredKeys(span, from, to); changed || err != nil {
		return changed, err
	}
	// Writers store entries and their tombstones in a marked shard too. But a change of other columns shows
	// only in the row, and no stored entry leads to a listed row.
	if isMarked, err := c.isMarked(span, shard); !isMarked || err != nil {
		return false, err
	}
	return c.checkListedRows(span.index, shard.Table, from, to)
}

// checkStoredKeys reports whether a key in [from, to) has changed, or the row of an index entry there.
func (c *spanChecker) checkStoredKeys(span *readSpan, from, to []byte) (changed bool, err error) {
	if c.it == nil {
		if c.it, err = mvcc.NewKeyScanner(c.rows, c.until, c.since); err != nil {
			return false, err
		}
	}
	for c.it.SeekVersions(from, to); ; {
		key, value, ts, ok, err := c.it.NextKey()
		if !ok {
			return false, err
		}
		if c.steps++; c.steps > maxValidationSteps || ts > c.since {
			return true, nil
		}
		if span.index != 0 && len(value) > 0 {
			if changed, err = c.checkRowOfEntry(key, value); changed || err != nil {
				return changed, err
			}
		}
	}
}

// isMarked reports whether a shard lacks some entries of a span's index (package packedindex). A shard gets
// no mark while a transaction can read the state before its last change, so the answer holds for the whole check.
func (c *spanChecker) isMarked(span *readSpan, shard schema.ShardID) (_ bool, err error) {
	if span.index == 0 || span.apart {
		return false, nil
	}
	if c.pages == nil {
		pages, err := packedindex.OpenPages(c.rows)
		if err != nil {
			return false, err
		}
		c.pages = pages
	}
	state, err := c.pages.State(c.group, shard, span.index)
	return state.IsMarked, err
}

// checkListedRows checks the rows of the entries that a marked shard had in [from, to) when they were read.
func (c *spanChecker) checkListedRows(index, storage schema.TableID, from, to []byte) (changed bool, err error) {
	entries, err := c.scannerOf(index, storage)
	if entries == nil || err != nil {
		return true, err
	}
	for entries.Seek(from, to, nil); !changed && err == nil; {
		key, value, ok, nextErr := entries.NextEntry()
		if !ok || nextErr != nil {
			return false, nextErr
		}
		if c.steps++; c.steps > maxValidationSteps {
			return true, nil
		}
		changed, err = c.checkRowOfEntry(key, value)
	}
	return changed, err
}

// scannerOf returns a scanner of an index as of the transaction's snapshot, or nil if the index is gone.
func (c *spanChecker) scannerOf(index, storage schema.TableID) (*packedindex.Scanner, error) {
	if s := c.listed[index]; s != nil {
		return s, nil
	}
	tbl := c.local.Table(storage)
	if tbl == nil || tbl.Index(index) == nil {
		return nil, nil
	}
	codec, err := c.local.Codec(tbl)
	if err != nil {
		return nil, err
	}
	if c.snapshot == nil {
		c.listed = map[schema.TableID]*packedindex.Scanner{}
		c.snapshot = c.local.Host.Rows().Snapshot(c.local.Data.Mark(), func(id schema.GroupID) bool { return id == c.group }, storage, c.since)
	}
	s, err := packedindex.Open(c.ctx, packedindex.Index{Table: tbl, Index: tbl.Index(index), View: c.snapshot, At: c.since, Codec: codec})
	if err == nil {
		c.listed[index] = s
	}
	return s, err
}

// checkRowOfEntry checks the row that an index entry names. An update of columns outside the index
// does not write the entry.
func (c *spanChecker) checkRowOfEntry(key, value []byte) (changed bool, err error) {
	locator, err := indexkey.AppendLocator(nil, c.view, key, value)
	if err != nil {
		return false, err
	}
	switch group, _, _, err := mvcc.SplitLocator(locator); {
	case err != nil:
		return false, err
	case group == c.group:
		return c.checkRow(locator)
	case len(c.answer.rows) == maxForeignRows:
		c.answer.tooManyRows = true
	default:
		c.answer.rows = append(c.answer.rows, locator)
	}
	return false, nil
}

func (c *spanChecker) checkRow(locator []byte) (changed bool, err error) {
	v, err := c.seeker.Get(locator, mvcc.Query{At: c.until, Since: c.since})
	return v.TS > c.since, err
}

// Serve registers the handler of a leader. It returns the function that removes it.
func (e *Env) Serve() func() {
	return e.Sites.Router.Handle(remotescan.Method(methodValidateReads), e.serveValidateReads)
}

func (e *Env) serveValidateReads(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) (err error) {
	defer e.Sites.SurvivePanic(&err)
	q := decodeReadQuery(in)
	if err := in.Done(); err != nil {
		return err
	}
	answer, err := e.validateHere(ctx, g, &q)
	answer.write(out)
	return err
}

func (q *readQuery) write(w *wire.Writer) {
	q.point.Write(w)
	wire.WriteList(w, q.spans, func(s readSpan) {
		w.Uint(uint64(s.index))
		w.Bool(s.apart)
		w.String(s.from)
		w.String(s.to)
		w.Bool(s.point)
		w.Int(s.times.Lo)
		w.Int(s.times.Hi)
		w.Bool(s.nulls)
	})
}

func decodeReadQuery(r *wire.Reader) readQuery {
	isBound := func(key string) bool { return key == "" || key[len(key)-1] == 0 }
	return readQuery{read.DecodePoint(r), wire.ReadList(r, func() readSpan {
		s := readSpan{route.ReadTableID(r), r.Bool(), r.String(), r.String(), r.Bool(), read.TimeRange{Lo: r.Int(), Hi: r.Int()}, r.Bool()}
		if !isBound(s.from) || !isBound(s.to) || s.point && len(s.from) < 2 {
			r.Fail("invalid bounds of a span")
		}
		return s
	})}
}

func (a *readAnswer) write(w *wire.Writer) {
	w.Bool(a.changed)
	wire.WriteList(w, a.rows, w.Bytes)
	w.Bool(a.tooManyRows)
}

func decodeReadAnswer(r *wire.Reader) readAnswer {
	return readAnswer{r.Bool(), wire.ReadList(r, func() []byte {
		locator := r.Bytes()
		if len(locator) <= keys.RowOffset || !localscan.IsRowKey(locator) {
			r.Fail("invalid locator")
		}
		return locator
	}), r.Bool()}
}
