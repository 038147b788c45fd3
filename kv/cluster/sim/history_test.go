package sim

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// shard is the one that all groups have; a key is a row of it.
var shard = schema.ShardID{Table: 1}

type key struct {
	group schema.GroupID
	row   byte
}

func (k key) bytes() []byte { return []byte{'k', k.row} }

// fate is what a client knows of a transaction.
type fate int

const (
	unknown fate = iota
	refused
	committed
)

// transaction is one of a client: its number is appended to each key that it writes.
type transaction struct {
	n      uint32
	after  int              // how many had been acknowledged before it began
	at     schema.Timestamp // of its first read
	reads  map[key]read
	writes []key
	// locks has the rows that it locked without writing them, and the timestamps at which it read them.
	locks map[key]schema.Timestamp
	// serializable means that its reads must still hold at its commit.
	serializable bool
	// provisional means that it may have read at the very timestamp of the last commit.
	provisional bool
	fate        fate
	ts          schema.Timestamp // of the commit, if the client was told
}

// read is what a transaction found in a key at a timestamp: numbers, four bytes each.
type read struct {
	at    schema.Timestamp
	value string
}

// history is what all clients know.
type history struct {
	mu     sync.Mutex
	txns   []*transaction
	acked  []*transaction  // committed, in the order of their acknowledgements
	epochs uint64          // of coordinators
	over   map[uint64]bool // epochs whose coordinator is dead
}

func (h *history) gone(epoch uint64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.over[epoch]
}

// coordinator returns the ids of a new one; last, if any, is dead.
func (h *history) coordinator(last uint64) (ids *replica.TxnIDs, epoch uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.over == nil {
		h.over = map[uint64]bool{}
	}
	h.over[last] = true
	h.epochs++
	return replica.NewTxnIDs(100, h.epochs), h.epochs
}

func (h *history) begin() *transaction {
	h.mu.Lock()
	defer h.mu.Unlock()
	t := &transaction{n: uint32(len(h.txns) + 1), after: len(h.acked), reads: map[key]read{}, locks: map[key]schema.Timestamp{}}
	h.txns = append(h.txns, t)
	return t
}

// end notes what a client knows of a transaction now.
func (w *world) end(t *transaction, f fate, ts schema.Timestamp) {
	w.history.mu.Lock()
	defer w.history.mu.Unlock()
	t.fate, t.ts = f, ts
	switch f {
	case committed:
		w.acked = append(w.acked, t)
		w.Commits++
	case refused:
		w.Refused++
	default:
		w.Unknown++
	}
	w.Reads += len(t.reads)
}

// client runs one transaction after the other.
func (w *world) client(rng *rand.Rand, stop <-chan struct{}) {
	ids, epoch := w.coordinator(0)
	for {
		select {
		case <-stop:
			return
		case <-time.After(time.Duration(rng.IntN(50)) * time.Millisecond):
		}
		t := w.begin()
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		fate, ts, died := w.try(ctx, rng, t, ids.Next())
		cancel()
		w.end(t, fate, ts)
		if died {
			ids, epoch = w.coordinator(epoch)
		}
	}
}

// try reads some keys and appends to some of them.
func (w *world) try(ctx context.Context, rng *rand.Rand, t *transaction, id replica.TxnID) (f fate, ts schema.Timestamp, died bool) {
	var err error
	if t.at, _, err = (oracle{w}).Now(ctx, 1); err != nil {
		return refused, 0, false
	}
	home := schema.GroupID(1 + rng.IntN(groups))
	for range 1 + rng.IntN(3) {
		k := key{home, byte(rng.IntN(4))}
		if rng.IntN(3) == 0 {
			k.group = schema.GroupID(1 + rng.IntN(groups))
		}
		v, err := w.read(ctx, rng, k, t.at)
		if err != nil {
			return refused, 0, false
		}
		t.reads[k] = read{t.at, v}
		if !slices.Contains(t.writes, k) && rng.IntN(4) > 0 {
			t.writes = append(t.writes, k)
		}
	}
	attempt, _, err := (oracle{w}).Now(ctx, 1)
	if err != nil || len(t.writes) == 0 {
		return refused, 0, false
	}
	parts := map[schema.GroupID]*mvcc.WriteSet{}
	var in []schema.GroupID
	for _, k := range t.writes {
		ws := parts[k.group]
		if ws == nil {
			ws = &mvcc.WriteSet{}
			ws.Begin(shard, t.at)
			parts[k.group], in = ws, append(in, k.group)
		}
		kind, check := mvcc.Replace, mvcc.Unchanged
		if t.reads[k].value == "" {
			kind, check = mvcc.Insert, mvcc.Absent
		}
		ws.Add(kind, check, k.bytes(), binary.BigEndian.AppendUint32([]byte(t.reads[k].value), t.n))
	}
	slices.Sort(in)
	write := func(g schema.GroupID) replica.Write {
		return replica.Write{Txn: id, ReadTS: t.at, AttemptTS: attempt, WriteSet: parts[g].Bytes()}
	}
	if len(in) == 1 {
		f, ts = w.decide(ctx, rng, in[0], func(ctx context.Context, g led) (replica.Outcome, error) {
			ts, err := g.Committer().Commit(ctx, replica.CommitRequest{Write: write(in[0])})
			return replica.Outcome{Committed: true, TS: ts}, err
		})
		return f, ts, false
	}
	commit := true
	for _, i := range rng.Perm(len(in)) {
		g := in[i]
		prepare := func(ctx context.Context, x led) error {
			return x.Committer().Prepare(ctx, replica.PrepareRequest{Write: write(g), Anchor: in[0], Participants: in})
		}
		err := w.at(ctx, g, rng, prepare)
		w.repeat(rng, g, prepare)
		commit = commit && err == nil
	}
	if rng.IntN(20) == 0 {
		return unknown, 0, true
	}
	f, ts = w.decide(ctx, rng, in[0], func(ctx context.Context, g led) (replica.Outcome, error) {
		return g.Committer().Decide(ctx, id, attempt, commit)
	})
	if f == unknown || rng.IntN(4) == 0 {
		return f, ts, true
	}
	for _, g := range in {
		_ = w.at(ctx, g, rng, func(ctx context.Context, g led) error {
			return g.Committer().Resolve(ctx, id, replica.Outcome{Committed: f == committed, TS: ts})
		})
	}
	return f, ts, rng.IntN(10) == 0
}

// decide asks until the outcome is known.
func (w *world) decide(ctx context.Context, rng *rand.Rand, id schema.GroupID, ask func(context.Context, led) (replica.Outcome, error)) (fate, schema.Timestamp) {
	w.repeat(rng, id, func(ctx context.Context, g led) error { _, err := ask(ctx, g); return err })
	for ctx.Err() == nil {
		var o replica.Outcome
		err := w.at(ctx, id, rng, func(ctx context.Context, g led) (err error) {
			o, err = ask(ctx, g)
			return err
		})
		switch {
		case err == nil && o.Committed:
			return committed, o.TS
		case err == nil:
			return refused, 0
		case errors.Is(err, replica.ErrUnknown), errors.Is(err, context.DeadlineExceeded):
		case errors.Is(err, replica.ErrExpired):
			return unknown, 0
		default:
			return refused, 0
		}
	}
	return unknown, 0
}

// read returns a key as of a timestamp.
func (w *world) read(ctx context.Context, rng *rand.Rand, k key, at schema.Timestamp) (v string, err error) {
	err = w.at(ctx, k.group, rng, func(ctx context.Context, g led) error {
		if _, err := g.TableBarrier(ctx, at, shard.Table); err != nil {
			return err
		}
		s := mvcc.NewSeeker(g.host.Rows().Live())
		defer s.Close()
		version, err := s.Get(append(keys.AppendRowPrefix(nil, k.group, shard), k.bytes()...), mvcc.Query{At: at})
		b := version.Value
		v = string(b)
		return err
	})
	return v, err
}

// settle returns at a moment when nothing is left to do in any group, nor under way.
func (w *world) settle() {
	for i := 0; ; i++ {
		synctest.Wait() // for what sweepers do at this very moment too
		last := ""
		for id := schema.GroupID(0); id <= w.groups && last == ""; id++ {
			if last = w.unsettled(id); last != "" {
				last = fmt.Sprintf("group %d: %s", id, last)
			}
		}
		if last == "" {
			return
		}
		if i == 600 {
			w.t.Fatalf("never at rest: %s", last)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// members returns the nodes with a replica of a group, its leader first.
func (w *world) members(id schema.GroupID) (out []led, info replica.GroupInfo) {
	for _, n := range w.remaining() {
		if g := n.now.leads(id); g != nil {
			out, info = append(out, led{g, n.now}), g.Info()
		}
	}
	if len(out) != 1 {
		return nil, info
	}
	for _, r := range info.Replicas {
		if n := w.node(schema.ReplicaNode(r.ID)); n.lost {
			return nil, info
		} else if n.now != out[0].boot {
			out = append(out, led{n.now.host.Group(id), n.now})
		}
	}
	return out, info
}

func (w *world) unsettled(id schema.GroupID) string {
	all, info := w.members(id)
	switch {
	case all == nil:
		return "no leader"
	case info.Prepared > 0:
		return fmt.Sprint(info.Prepared, " prepared")
	}
	if w.meta != nil {
		if len(all[0].Moves())+len(all[0].roles.cluster.View().Moves())+len(all[0].roles.cluster.View().Merges()) > 0 {
			return "a move is unfinished"
		}
		if why := w.misplaced(id, all[0], info); why != "" {
			return why
		}
	}
	for _, m := range all {
		if i := m.Info(); i.Applied != info.Applied || i.Applied != info.Last {
			return fmt.Sprintf("node %d has applied %d of %d", m.id, i.Applied, info.Last)
		}
	}
	return ""
}

// version is one of a key.
type version struct {
	ts    schema.Timestamp
	value string
}

// check holds every transaction against the versions that are there in the end.
func (w *world) check() {
	t := w.t
	versions := map[key][]version{}
	landed := map[uint32]map[key]schema.Timestamp{}
	for id := schema.GroupID(1); id <= w.groups; id++ {
		all, _ := w.members(id)
		first := contents(w, all[0], id, func(k keys.Key, v []byte) {
			if w.packs || w.meta != nil && k.Shard.Table != w.meta.table.Storage() { // a scenario may write other tables too
				return
			}
			x, value := w.row(id, k, v)
			versions[x] = append(versions[x], version{k.TS, value})
		})
		for _, m := range all[1:] {
			require.Equal(t, first, contents(w, m, id, nil), "group %d on nodes %d and %d (S5)", id, all[0].id, m.id)
		}
	}
	if w.packs { // and when each version was written nobody knows any more
		for k, v := range w.all() {
			versions[key{row: k}] = []version{{mvcc.MaxTimestamp, v + "\x00\x00\x00\x00"}}
		}
	}
	land := func(k key, number string, ts schema.Timestamp) {
		n := binary.BigEndian.Uint32([]byte(number))
		if landed[n] == nil {
			landed[n] = map[key]schema.Timestamp{}
		}
		landed[n][k] = ts
	}
	for k, vs := range versions {
		slices.Reverse(vs) // the store has the newest first
		before := ""
		if w.collects {
			before = vs[0].value[:len(vs[0].value)-4]
			for i := 0; i < len(before); i += 4 {
				land(k, before[i:], 0) // nobody knows when any more
			}
		}
		for _, v := range vs {
			require.True(t, strings.HasPrefix(v.value, before) && len(v.value) == len(before)+4, "%v: %x after %x (S2)", k, v.value, before)
			land(k, v.value[len(before):], v.ts)
			before = v.value
		}
	}
	newest := make([]schema.Timestamp, len(w.acked)+1) // of the first so many acknowledged
	for i, x := range w.acked {
		newest[i+1] = newest[i]
		for _, ts := range landed[x.n] {
			newest[i+1] = max(newest[i+1], ts)
		}
	}
	for _, x := range w.txns {
		require.True(t, x.at == 0 || x.at > newest[x.after] || x.provisional && x.at == newest[x.after], "transaction %d read at %d after a commit at %d (S4)", x.n, x.at, newest[x.after])
		for k, got := range x.reads {
			want := w.visible(versions[k], x, k, got)
			require.True(t, want == got.value, "transaction %d read %v at %d: %x, not %x (S1)", x.n, k, got.at, got.value, want)
		}
		there := landed[x.n]
		if x.fate == committed || x.fate == unknown && len(there) > 0 {
			require.Len(t, there, len(x.writes), "transaction %d, fate %d: %v of %v (S3)", x.n, x.fate, there, x.writes)
		}
		if x.fate == refused {
			require.Empty(t, there, "transaction %d was refused (S3)", x.n)
		}
		ts := x.ts
		for k, at := range there {
			if ts == 0 {
				ts = at
			}
			require.True(t, ts == at || at == 0, "transaction %d at %d, in %v at %d (S3)", x.n, ts, k, at)
		}
		if ts != 0 {
			w.checkLocks(x, ts, versions)
			w.checkSerializable(x, ts, versions)
		}
	}
	require.Empty(t, landed[math.MaxUint32], "a write that was rolled back to a savepoint is there (S3)")
}

// checkLocks checks that the rows which a transaction has locked did not change before its commit.
func (w *world) checkLocks(x *transaction, commit schema.Timestamp, versions map[key][]version) {
	for k, from := range x.locks {
		w.Locks++
		for _, v := range versions[k] {
			require.False(w.t, from < v.ts && v.ts < commit,
				"transaction %d locked %v at %d and committed at %d, but the row changed at %d (S6)", x.n, k, from, commit, v.ts)
		}
	}
}

// checkSerializable checks that nothing which a serializable transaction has read changed before
// its commit. It then had the same effect as if it had run alone at its commit timestamp.
func (w *world) checkSerializable(x *transaction, commit schema.Timestamp, versions map[key][]version) {
	if !x.serializable {
		return
	}
	for k, got := range x.reads {
		for _, v := range versions[k] {
			require.False(w.t, got.at < v.ts && v.ts < commit,
				"transaction %d read %v at %d and committed at %d, but the row changed at %d (S8)", x.n, k, got.at, commit, v.ts)
		}
	}
}

// visible returns what a transaction had to find in a key. Where the version is collected, that is
// what it found, if it came before those that are left and has what was acknowledged before.
func (w *world) visible(left []version, x *transaction, k key, got read) string {
	for _, v := range slices.Backward(left) {
		if v.ts <= got.at {
			return v.value
		}
	}
	if len(left) == 0 {
		return ""
	}
	before := left[0].value[:len(left[0].value)-4]
	if !w.hasAcknowledged(x.after, k, got) || !strings.HasPrefix(before, got.value) {
		return before
	}
	return got.value
}

// numbers returns those of the transactions that have written a value.
func numbers(value string) (out []uint32) {
	for ; value != ""; value = value[4:] {
		out = append(out, binary.BigEndian.Uint32([]byte(value)))
	}
	return out
}

// row returns the key and the value of a version of a row.
func (w *world) row(id schema.GroupID, k keys.Key, v []byte) (key, string) {
	if w.meta != nil {
		return w.meta.row(k, v)
	}
	return key{id, k.Row[1]}, string(v)
}

// contents renders what a replica holds of a group, and calls f for each version of a row.
func contents(w *world, m led, id schema.GroupID, f func(keys.Key, []byte)) (out []string) {
	require.NoError(w.t, m.Settle(w.t.Context(), 0)) // each replica has other pages
	from, to := keys.GroupBounds(id)
	it, err := m.data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
	require.NoError(w.t, err)
	defer func() { require.NoError(w.t, it.Close()) }()
	for ok := it.First(); ok; ok = it.Next() {
		kind := keys.Kind(it.Key()[4])
		if kind == 0x05 || kind == 0x06 { // horizons
			continue
		}
		out = append(out, fmt.Sprintf("%x=%x", it.Key(), it.Value()))
		if f != nil && kind == keys.KindRow {
			k, err := keys.Decode(slices.Clone(it.Key()))
			require.NoError(w.t, err)
			f(k, it.Value())
		}
	}
	return out
}

// hasAcknowledged reports whether a read has the writes of the first count acknowledged transactions.
func (w *world) hasAcknowledged(count int, k key, got read) bool {
	has := numbers(got.value)
	return !slices.ContainsFunc(w.acked[:count], func(y *transaction) bool {
		return slices.Contains(y.writes, k) && !slices.Contains(has, y.n)
	})
}
