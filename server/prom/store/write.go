package store

import (
	"bytes"
	"cmp"
	"context"
	"hash/maphash"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/prom/sample"
	"github.com/dejaq/fasti/server/service/verdict"
	"github.com/dejaq/fasti/server/session"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// backlog is the greatest age of a request for which all later samples of its series are read, in
// order to learn their newest times. It covers what Prometheus sends again after an outage.
const backlog = 3 * time.Hour

// writer stores one batch in one transaction.
type writer struct {
	*writeBuffers
	store *Store
	db    *database
	conn  *session.Direct
	batch *sample.Batch

	layout *layout
	tenure
	// created counts the new series, whose IDs begin with firstID.
	created, firstID int64
	createdHashes    []int32
	maxSeries        int64
	// written counts the samples of the batch that have not been rejected.
	written Written
	// isSifting says that the database has refused a row, so the transaction has to find and leave out such rows.
	isSifting bool
	// refusedSeries says by slot why the database has refused a series.
	refusedSeries map[int]error
	// repeats counts, by the index of a sample, the equal ones that follow it in the batch.
	repeats map[int32]int
}

// writeBuffers is the memory that one request passes on to another.
type writeBuffers struct {
	claim
	// facts is a copy for each entry of the claim. It reaches the cache only after the commit.
	facts      []facts
	rows       []row
	ids, times []int64
	values     []float64
}

var spareBuffers = sync.Pool{New: func() any { return new(writeBuffers) }}

// row is a sample with the ID of its series.
type row struct {
	id, time int64
	// sample indexes the batch, and slot indexes the claim.
	sample, slot int32
}

func compareRows(a, b row) int {
	if a.id != b.id {
		return cmp.Compare(a.id, b.id)
	}
	return cmp.Compare(a.time, b.time)
}

// Written counts the durable samples of a batch.
type Written struct {
	Numbers, Histograms int
	// Collisions counts the samples whose series has several senders, and Collided is the first such series.
	Collisions int
	Collided   string
}

func (w *Written) count(s sample.Sample, n int) {
	if s.WasSentAsHistogram() {
		w.Histograms += n
	} else {
		w.Numbers += n
	}
}

// Write stores a batch atomically, and returns how many of its samples are durable. The repetition of a
// stored sample counts as durable and changes nothing. Samples that cannot be stored are added to the
// batch's rejections, and do not keep the others out.
// After an error, the batch may or may not be stored.
func (s *Store) Write(ctx context.Context, login Login, batch *sample.Batch) (Written, error) {
	w := writer{store: s, batch: batch}
	w.writeBuffers = spareBuffers.Get().(*writeBuffers) //nolint:errcheck // the pool holds only this type
	defer spareBuffers.Put(w.writeBuffers)
	err := s.run(ctx, login.startup(true), func(ctx context.Context, conn *session.Direct) error {
		if err := s.ensureLayout(ctx, conn); err != nil {
			return err
		}
		w.conn, w.db = conn, s.database(conn.View().DatabaseID())
		if err := w.ensureHistograms(ctx); err != nil {
			return err
		}
		if err := s.cache.acquire(ctx, w.db.id, batch, &w.claim); err != nil {
			return err
		}
		defer s.cache.release(&w.claim)
		rejected, reasons := batch.Rejected, batch.Reasons
		err := w.write(ctx)
		if verdict.Of(err) != verdict.BadRow {
			return err
		}
		batch.Rejected, batch.Reasons = rejected, reasons
		w.written, w.created, w.createdHashes, w.isSifting = Written{}, 0, nil, true
		w.refusedSeries, w.repeats = map[int]error{}, map[int32]int{}
		if err := conn.Exec(ctx, "ROLLBACK"); err != nil {
			return err
		}
		return w.write(ctx)
	})
	if err != nil {
		return Written{}, err
	}
	if w.created > 0 {
		s.announceSeries(ctx, w.db, w.firstID, w.created)
	}
	s.announceSamples(w.db, w.layout.samples, login)
	return w.written, nil
}

func (w *writer) write(ctx context.Context) error {
	// countSeries comes late, because its row lock makes concurrent requests take turns.
	for _, step := range []func(context.Context) error{w.lock, w.resolveSeries, w.chooseRows, w.insertRows, w.countSeries} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	described, err := w.storeMetadata(ctx)
	if err != nil {
		return err
	}
	if err := w.conn.Exec(ctx, "COMMIT"); err != nil {
		w.db.token.CompareAndSwap(w.token, 0)
		return err
	}
	for i, e := range w.entries {
		e.facts = w.facts[i]
	}
	w.addToFilter()
	w.noteSenders()
	w.db.rememberMetadata(described)
	w.db.written.Store(uint64(w.layout.samples.ID))
	return nil
}

// lock begins the transaction, and keeps other nodes from writing until it ends.
func (w *writer) lock(ctx context.Context) error {
	var st state
	try := func(begin, locking string) (isOwn bool, err error) {
		if err = w.conn.Exec(ctx, begin); err == nil {
			st, err = readState(ctx, w.conn, locking)
		}
		if err != nil {
			w.store.lastCheck.Store(nil) // the version may be the reason
		}
		return st.writer != 0 && st.writer == w.db.token.Load(), err
	}
	isOwn, err := try("BEGIN", "FOR SHARE")
	if err == nil && !isOwn {
		// Two transactions that both strengthened their shared locks would deadlock.
		isOwn, err = try("ROLLBACK AND CHAIN", "FOR UPDATE")
	}
	if err == nil && !isOwn {
		st.writer = rand.Int64() | 1
		w.db.token.Store(st.writer)
		_, err = w.conn.Rows(ctx, "UPDATE prometheus.state SET writer = $1::int8 WHERE id = 1", vector.IntDatum(st.writer))
	}
	if err != nil {
		return err
	}
	if w.isSifting { // the commit could not tell which row has violated a deferred constraint
		if err := w.conn.Exec(ctx, "SET CONSTRAINTS ALL IMMEDIATE"); err != nil {
			return err
		}
	}
	if w.layout, err = findLayout(w.conn.View()); w.layout == nil {
		return cmp.Or[error](err, sqlerr.New(sqlerr.SerializationFailure, "the schema prometheus was changed concurrently"))
	}
	// Restored tables can have the same state and other rows, but they have new storage IDs.
	w.token = st.writer
	w.generation = maphash.Comparable(w.store.seed, [...]int64{st.generation, int64(w.layout.series.Storage()), int64(w.layout.samples.Storage())})
	return nil
}

// chooseRows sets w.rows to the samples that the table lacks, sorted by series and time.
func (w *writer) chooseRows(ctx context.Context) error {
	w.rows = w.rows[:0]
	takesHistograms, beyondLimit := w.layout.hasHistograms(), 0
	checkTime, err := w.conn.CheckTimes(ctx, w.layout.samples)
	if err != nil {
		return err
	}
	for i, s := range w.batch.Samples {
		slot := w.slots[s.Series]
		refusal := w.refusedSeries[int(slot)]
		if refusal == nil && checkTime != nil {
			refusal = checkTime(toTimestamp(s.Time))
		}
		switch {
		case refusal != nil:
			w.reject(s, refusal)
		case w.facts[slot].id == 0:
			beyondLimit++
		case s.IsHistogram() && !takesHistograms:
			w.batch.Reject(1, "native histograms need a column prometheus.samples.histogram of type bytea")
		default:
			w.rows = append(w.rows, row{w.facts[slot].id, s.Time, int32(i), slot})
			w.written.count(s, 1)
		}
	}
	w.batch.Reject(beyondLimit, "the database has reached its limit of %d series (max_series in prometheus.totals)", w.maxSeries)
	slices.SortFunc(w.rows, func(a, b row) int { return cmp.Or(compareRows(a, b), int(a.sample-b.sample)) })

	// Rows that are far apart in time are looked for separately. Otherwise one old sample would
	// make the request read the history of all its series.
	doubtful := map[int64][]row{}
	for _, r := range w.rows {
		if f := &w.facts[r.slot]; f.token != w.token || r.time <= f.newest {
			period := r.time / backlog.Milliseconds()
			doubtful[period] = append(doubtful[period], r)
		}
	}
	var isStored []bool
	if len(doubtful) > 0 {
		isStored = make([]bool, len(w.batch.Samples))
	}
	for _, rows := range doubtful {
		if err := w.findStored(ctx, rows, isStored); err != nil {
			return err
		}
	}
	// Of several new samples with one series and time, the first in the request is stored.
	kept := w.rows[:0]
	for _, r := range w.rows {
		switch {
		case isStored != nil && isStored[r.sample]:
		case len(kept) > 0 && compareRows(kept[len(kept)-1], r) == 0:
			first := w.batch.Samples[kept[len(kept)-1].sample]
			if !w.rejectIfDifferent(r, first.Value, w.batch.Histogram(first)) && w.isSifting {
				w.repeats[kept[len(kept)-1].sample]++
			}
		default:
			kept = append(kept, r)
		}
	}
	w.rows = kept
	return nil
}

func (w *writer) reject(s sample.Sample, reason error) {
	w.batch.Reject(1, "%.300v: series %.300s", verdict.Describe(reason), w.batch.Key(s.Series))
}

// rejectIfDifferent rejects a sample whose series has another value at that time.
func (w *writer) rejectIfDifferent(r row, existing float64, histogram []byte) (isRejected bool) {
	s := w.batch.Samples[r.sample]
	isStale := func(value float64) bool { return math.Float64bits(value) == sample.StaleBits }
	// A dump does not keep the bits of a NaN, so all but the staleness marker count as equal.
	isEqual := s.Value == existing || math.IsNaN(s.Value) && math.IsNaN(existing) && isStale(s.Value) == isStale(existing)
	if isEqual && bytes.Equal(w.batch.Histogram(s), histogram) {
		return false
	}
	w.written.count(s, -1)
	w.batch.Reject(1, "duplicate sample for timestamp %d with another value: series %.300s", s.Time, w.batch.Key(s.Series))
	return true
}

// findStored looks for sorted rows in the table, and rejects those that conflict. It also learns the
// newest times of their series.
func (w *writer) findStored(ctx context.Context, rows []row, isStored []bool) error {
	var ids []int64
	from, to, hasUnknown := rows[0].time, rows[0].time, false
	for _, r := range rows {
		ids, from, to = append(ids, r.id), min(from, r.time), max(to, r.time)
		hasUnknown = hasUnknown || w.facts[r.slot].token != w.token
	}
	if hasUnknown && time.Since(time.UnixMilli(from)) < backlog {
		to = math.MaxInt64
		for _, r := range rows {
			w.facts[r.slot].newest, w.facts[r.slot].token = from-1, w.token
		}
	}
	return w.conn.Scan(ctx, sampleColumns(w.layout.hasHistograms())+inRange, rangeParams(slices.Compact(ids), from, to), func(columns []*vector.Vector) error {
		for i := range columns[0].Len {
			stored := row{id: columns[0].I64[i], time: toMillis(columns[1].I64[i])}
			at, _ := slices.BinarySearchFunc(rows, stored, compareRows)
			for k := at; k < len(rows) && compareRows(rows[k], stored) == 0 && !isStored[rows[k].sample]; k++ {
				isStored[rows[k].sample] = true
				w.rejectIfDifferent(rows[k], valueAt(columns[2], i), histogramAt(columns, i))
			}
			if at == len(rows) || rows[at].id != stored.id {
				at-- // the last row of the series
			}
			f := &w.facts[rows[at].slot]
			f.newest = max(f.newest, stored.time)
		}
		return nil
	})
}

func (w *writer) insertRows(ctx context.Context) error {
	if !w.isSifting {
		return w.copyRows(ctx, w.rows)
	}
	_, err := verdict.Sift(len(w.rows), func(from, to int) error {
		return w.conn.Try(ctx, func() error { return w.copyRows(ctx, w.rows[from:to]) })
	}, func(row int, reason error) {
		// The repeats of the sample within the request have been counted as written too.
		for range 1 + w.repeats[w.rows[row].sample] {
			s := w.batch.Samples[w.rows[row].sample]
			w.written.count(s, -1)
			w.reject(s, reason)
		}
	})
	return err
}

func (w *writer) copyRows(ctx context.Context, rows []row) error {
	n := len(rows)
	if n == 0 {
		return nil
	}
	var nulls []uint64
	w.ids, w.times, w.values = w.ids[:0], w.times[:0], w.values[:0]
	for i, r := range rows {
		value := w.batch.Samples[r.sample].Value
		if math.Float64bits(value) == sample.StaleBits {
			if nulls == nil {
				nulls = make([]uint64, (n+63)/64)
			}
			vector.SetBits(nulls, i, i+1)
			value = 0
		}
		w.ids, w.times, w.values = append(w.ids, r.id), append(w.times, toTimestamp(r.time)), append(w.values, value)
		w.facts[r.slot].newest = max(w.facts[r.slot].newest, r.time)
	}
	names, columnTypes, columns := `series_id, "time", value`, []types.ID{types.Int8, types.Timestamptz, types.Float8}, []*vector.Vector{
		{Kind: vector.Int64, Len: n, I64: w.ids},
		{Kind: vector.Int64, Len: n, I64: w.times},
		{Kind: vector.Float64, Len: n, F64: w.values, Nulls: nulls},
	}
	if histograms := w.histogramVector(rows); histograms != nil {
		names, columnTypes, columns = names+", histogram", append(columnTypes, types.Bytea), append(columns, histograms)
	}
	return w.conn.Copy(ctx, "COPY prometheus.samples ("+names+") FROM STDIN", columnTypes, columns)
}
