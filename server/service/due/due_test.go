package due

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"sort"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/manager"
	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/replication/tso"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/etcd/etcdserver"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// queue is a Service over one table (id, at, topic), with a clock that only the test moves.
type queue struct {
	*Service
	t       *testing.T
	db      *txn.DB
	table   *schema.Table
	seconds atomic.Int64
	heard   chan string
	lastID  int64
}

// newQueue opens the storage layer in memory. The table's one index has the purpose and the keys.
func newQueue(t *testing.T, purpose schema.IndexPurpose, keys ...schema.IndexKey) *queue {
	return newQueueWith(t, schema.Index{Name: "jobs_at", Purpose: purpose, Unit: 1e9, Keys: keys, State: schema.IndexReady})
}

// newQueueByTopic is newQueue with a due index that stores nothing, and an index on the topic and the time.
func newQueueByTopic(t *testing.T) *queue {
	at, topic := schema.IndexKey{Column: 1}, schema.IndexKey{Column: 2}
	return newQueueWith(t,
		schema.Index{Name: "jobs_at", Purpose: schema.DueIndex, Unit: 1e9, Keys: []schema.IndexKey{at, topic}, Unbuilt: "btree", State: schema.IndexImplied},
		schema.Index{Name: "jobs_topic", Keys: []schema.IndexKey{topic, at}, State: schema.IndexReady})
}

func newQueueWith(t *testing.T, indexes ...schema.Index) *queue {
	ctx, disk := t.Context(), store.NewCrashableMem()
	opened := func(c io.Closer, err error) {
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, c.Close()) })
	}
	meta, err := etcd.Open(ctx, etcd.Options{Program: etcdserver.Program{}, Dir: t.TempDir(), NoSync: true})
	opened(meta, err)
	tables, err := catalog.Open(ctx, meta, catalog.Options{})
	opened(tables, err)
	registry, err := live.Open(ctx, meta)
	require.NoError(t, err)
	t.Cleanup(registry.Close)
	c, err := cluster.Open(ctx, meta, cluster.Options{Groups: 1})
	opened(c, err)
	require.NoError(t, c.Lead(ctx, c.Epoch()))
	log, err := raftlog.OpenStore(raftlog.Options{Dir: "log", FS: disk, FileSize: 1 << 20})
	opened(log, err)
	data, err := store.Open(store.Options{Dir: "data", FS: disk})
	opened(data, err)
	host, err := replica.Open(replica.Options{Log: log, Data: data, Node: c.Node(), Epoch: c.Epoch(), Groups: []schema.GroupID{0, 1}})
	opened(host, err)
	oracle, router := tso.New(host.Group(schema.SystemGroup), time.Now), route.New(route.Options{Host: host, Self: c.Node()})
	t.Cleanup(func() { router.Close(); oracle.Close() })
	host.SetOracle(oracle)

	q := &queue{t: t, heard: make(chan string, 1<<16)}
	q.db, err = txn.New(txn.Options{
		Host: host, Oracle: oracle, Cluster: c, Table: tables.Stored, Data: data, Node: c.Node(), Epoch: c.Epoch(), Settle: tables.Settle,
		Tables: func() []*schema.Table { return tables.View().Tables() },
		Peers: &txn.Peers{
			Router: router, Registry: registry, Manager: manager.NewClient(router, registry), Alone: true,
			Catalog:     func() (int64, int64) { return tables.View().Rev(), tables.View().DefinitionsRev() },
			WaitCatalog: func(ctx context.Context, rev int64) error { _, err := tables.WaitRev(ctx, rev); return err },
		},
	})
	opened(q.db, err)
	bigint, timeType := types.Of(types.Int8), types.Of(types.Int8)
	if indexes[0].Unit == 0 {
		timeType = types.Of(types.Timestamp)
	}
	q.table, err = tables.CreateTable(ctx, schema.Table{
		Namespace: "public", Name: "jobs", Time: -1, Partitions: 1, Replicas: 1, Key: []int{0}, KeyName: "jobs_pkey",
		Columns: []schema.Column{{ID: 1, Name: "id", Type: bigint, NotNull: true}, {ID: 2, Name: "at", Type: timeType}, {ID: 3, Name: "topic", Type: types.Of(types.Text)}},
		Indexes: indexes,
	})
	require.NoError(t, err)
	q.seconds.Store(1000)
	now := func() time.Time { return time.Unix(q.seconds.Load(), 0) }
	q.Service = Start(Options{
		Host: host, Data: data, Oracle: oracle, Catalog: tables, Logger: slog.New(slog.DiscardHandler),
		Clock: now, ClockRange: func() (time.Time, time.Time) { return now(), now() },
		HasListener: func(string) bool { return true }, OnAnnounced: func(time.Duration) {},
		Publish: func(_ string, payloads []string) error {
			for _, p := range payloads {
				select {
				case q.heard <- p:
				case <-ctx.Done():
				}
			}
			return nil
		},
	})
	t.Cleanup(q.Close)
	return q
}

// add commits a row, and returns a function that deletes it while it is the only one.
func (q *queue) add(at int64, topic string) (remove func()) {
	t, ctx := q.t, q.t.Context()
	q.lastID++
	id, row := q.lastID, vector.NewBuilder(vector.Int64, vector.Int64, vector.Bytes)
	require.NoError(t, row.AppendDatums([]vector.Datum{vector.IntDatum(id), vector.IntDatum(at), vector.StringDatum(topic)}))
	tx := q.db.Begin(txn.ReadCommitted)
	require.NoError(t, tx.Insert(ctx, q.table, row.Batch()))
	require.NoError(t, tx.Commit(ctx))
	return func() {
		tx := q.db.Begin(txn.ReadCommitted)
		require.NoError(t, tx.Statement(ctx))
		scan, err := tx.Scan(ctx, read.Spec{Table: q.table, Columns: []int{read.Locator}, Lo: math.MinInt64, Hi: math.MaxInt64})
		require.NoError(t, err)
		defer scan.Close()
		rows, err := scan.Open()
		require.NoError(t, err)
		defer rows.Close()
		m, err := rows.Next()
		require.NoError(t, err)
		var locator vector.Vector
		require.NoError(t, m.Decode(0, 0, 1, &locator))
		require.NoError(t, tx.Delete(ctx, q.table, &locator, vector.Rows{N: 1}, row.Batch()))
		require.NoError(t, tx.Commit(ctx))
	}
}

// await returns when a topic is announced. Only the topics that were due before may precede it.
func (q *queue) await(topic string, due ...string) { q.awaitAll([]string{topic}, due...) }

// awaitAll is await for topics that fall due at the same time, and may therefore come in any order.
func (q *queue) awaitAll(topics []string, due ...string) {
	missing := slices.Clone(topics)
	for timeout := time.After(time.Minute); len(missing) > 0; {
		select {
		case got := <-q.heard:
			require.Contains(q.t, slices.Concat(topics, due), got)
			missing = slices.DeleteFunc(missing, func(topic string) bool { return topic == got })
		case <-timeout:
			require.FailNow(q.t, "not announced", missing)
		}
	}
}

// awaitCatchUp returns when no timer is catching up, which would announce all due topics.
func (q *queue) awaitCatchUp() {
	require.Eventually(q.t, func() bool {
		q.mu.Lock()
		defer q.mu.Unlock()
		var timers []*timer
		for _, l := range q.led {
			l.eachTimer(func(t *timer) { timers = append(timers, t) })
		}
		return len(timers) > 0 && !slices.ContainsFunc(timers, func(t *timer) bool {
			t.mu.Lock()
			defer t.mu.Unlock()
			return t.catchingUp.running
		})
	}, time.Minute, time.Millisecond)
}

// A row is announced once the clock reaches its time, not before, and not after its deletion.
func TestAnnouncesDueRows(t *testing.T) {
	t.Run("by time", func(t *testing.T) {
		announceDueRows(t, newQueue(t, schema.DueIndex, schema.IndexKey{Column: 1}, schema.IndexKey{Column: 2}))
	})
	t.Run("by topic", func(t *testing.T) { announceDueRows(t, newQueueByTopic(t)) })
}

func announceDueRows(t *testing.T, q *queue) {
	q.add(1500, "deleted")()
	q.add(2001, "last")
	for range 2 * repeatsBeforeSeek { // the timer seeks past these, and must not skip the next topic
		q.add(2000, "many")
	}
	q.add(2000, "next")
	q.add(900, "overdue")
	q.await("overdue")
	q.seconds.Store(2000)
	q.awaitAll([]string{"many", "next"}, "overdue")
	q.add(800, "late")
	q.await("late", "overdue", "many", "next")

	late, err := q.Lateness(t.Context())
	require.NoError(t, err)
	require.Len(t, late, 1)
	require.Equal(t, 1200*time.Second, late[0].Oldest)

	// Reminders cover only recent rows, so it takes the catch-up for a new listener to repeat this one.
	index, _ := indexOf(q.table, schema.DueIndex)
	q.ListenersChanged(index.channel)
	q.await("overdue", "many", "next", "late")
}

// A timestamp without time zone is announced again when its time comes in a zone west of UTC, and only then.
func TestLocalDueTimes(t *testing.T) {
	at, topic := schema.IndexKey{Column: 1}, schema.IndexKey{Column: 2}
	for name, indexes := range map[string][]schema.Index{
		"by time": {{Name: "jobs_at", Purpose: schema.DueIndex, Keys: []schema.IndexKey{at, topic}, State: schema.IndexReady}},
		"by topic": {
			{Name: "jobs_at", Purpose: schema.DueIndex, Keys: []schema.IndexKey{at, topic}, Unbuilt: "btree", State: schema.IndexImplied},
			{Name: "jobs_topic", Keys: []schema.IndexKey{topic, at}, State: schema.IndexReady},
		},
	} {
		t.Run(name, func(t *testing.T) {
			const start, hour = 1_000_000, 3600
			q := newQueueWith(t, indexes...)
			q.seconds.Store(start)
			add := func(seconds int64, topic string) {
				q.add(schema.Deadline{}.Reached(seconds*1e6), topic)
				q.await(topic, "New York", "Marquesas", "long ago")
			}
			add(start+60-5*hour, "New York")
			q.awaitCatchUp()
			add(start+120-9*hour-hour/2, "Marquesas")
			add(start+60-13*hour, "long ago")
			// A row that is due now comes after the repetitions of the others, and no offset moves it into the test.
			q.add(schema.Deadline{}.Reached((start+1)*1e6), "mark")
			q.seconds.Store(start + 2)
			q.await("mark", "New York", "Marquesas", "long ago")
			q.seconds.Store(start + 61)
			q.await("New York", "mark")
			q.seconds.Store(start + 121)
			q.await("Marquesas", "mark")
		})
	}
}

// With more topics than a timer has spans, each topic is still announced when its time comes, and not before.
func TestManyTopics(t *testing.T) {
	gotest.Slow(t)
	const topics, rounds = 3 * maxSpans, 6
	q := newQueueByTopic(t)
	dueAt := func(topic int) int64 { return 2000 + int64(topic*7919%topics%rounds) }
	rows := vector.NewBuilder(vector.Int64, vector.Int64, vector.Bytes)
	for topic := range topics {
		require.NoError(t, rows.AppendDatums([]vector.Datum{vector.IntDatum(int64(topic)), vector.IntDatum(dueAt(topic)), vector.StringDatum(strconv.Itoa(topic))}))
		if (topic+1)%4096 == 0 {
			tx := q.db.Begin(txn.ReadCommitted)
			require.NoError(t, errors.Join(tx.Insert(t.Context(), q.table, rows.Batch()), tx.Commit(t.Context())))
			rows = vector.NewBuilder(vector.Int64, vector.Int64, vector.Bytes)
		}
	}
	heard, timeout := map[int]bool{}, time.After(5*time.Minute)
	for round := range rounds {
		q.seconds.Store(2000 + int64(round))
		for len(heard) < (round+1)*topics/rounds {
			select {
			case payload := <-q.heard:
				topic, err := strconv.Atoi(payload)
				require.NoError(t, err)
				require.LessOrEqual(t, dueAt(topic), q.seconds.Load(), "topic %d is early", topic)
				heard[topic] = true
			case <-timeout:
				require.FailNow(t, "topics are not announced", "%d were by round %d", len(heard), round)
			}
		}
	}
}

// Splitting and joining spans never makes a value's alarm later, and the number of spans stays bounded.
func TestScheduleKeepsAlarms(t *testing.T) {
	var s schedule
	random, due := rand.New(rand.NewPCG(1, 2)), map[string]int64{}
	for range 3 * maxSpans {
		by, at := strconv.Itoa(random.Int()), random.Int64N(1000)
		s.split(schema.ShardID{}, by)
		s.lower(schema.ShardID{}, by, at)
		due[by] = at
		require.LessOrEqual(t, s.splits, maxSpans)
	}
	alarms := s.takeReached(1000)
	require.True(t, slices.IsSortedFunc(alarms, func(a, b alarm) int { return cmp.Compare(a.at, b.at) }))
	slices.SortFunc(alarms, func(a, b alarm) int { return cmp.Compare(a.from, b.from) })
	for by, at := range due {
		a := alarms[sort.Search(len(alarms), func(i int) bool { return alarms[i].from > by })-1]
		require.True(t, a.at <= at && (a.to == "" || by < a.to), "value %s", by)
	}
}

// A table counts as expired from the time of its earliest row until that row is gone.
func TestExpired(t *testing.T) {
	q := newQueue(t, schema.TTLIndex, schema.IndexKey{Column: 1})
	expired := func(at int64) []schema.TableID { return q.Expired(t.Context(), time.Unix(at, 0)) }
	remove := q.add(2000, "")
	require.Eventually(t, func() bool { return len(expired(2000)) == 1 }, time.Minute, time.Millisecond)
	require.Empty(t, expired(1999))
	remove()
	require.Empty(t, expired(2000))
	q.add(1500, "")
	require.Equal(t, []schema.TableID{q.table.ID}, expired(1500))
}
