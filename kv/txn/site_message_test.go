package txn

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/raftlog"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/route"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/kv/wire"
	"github.com/dejaq/fasti/meta/schema"
)

// testSite is a node that leads all groups, and a transaction whose reads reach it as messages.
type testSite struct {
	*env
	tbl *schema.Table
	// tx has uncommitted writes, rows is what it sees, and point is where it reads.
	tx    *Txn
	rows  []found
	point readPoint
	// caller belongs to a node without replicas. Its calls pass through network.
	caller  *DB
	network *tap
}

// tap remembers the last request and answer of each method. If forged is set, that is the answer to
// every probe and fetch.
type tap struct {
	wire.Network
	requests, answers map[string][]byte
	forged            []byte
}

func (n *tap) Call(ctx context.Context, node schema.NodeID, method string, request []byte) ([]byte, error) {
	if method != methodProbe && method != methodFetch {
		return n.Network.Call(ctx, node, method, request)
	}
	if n.forged != nil {
		return n.forged, nil
	}
	answer, err := n.Network.Call(ctx, node, method, request)
	n.requests[method], n.answers[method] = request, answer
	return answer, err
}

var siteColumns = []int{0, 1, 2, 3}

func newTestSite(t testing.TB, seed uint64) *testSite {
	s := &testSite{env: newEnvOf(t, 1, nil)}
	s.tbl = s.table(func(t *schema.Table) { t.Time, t.Width, t.Origin, t.Key = -1, 0, 0, []int{1} })
	rng := rand.New(rand.NewPCG(seed, 0))
	var rows []row
	for id := range int64(12) {
		rows = append(rows, row{rng.Int64N(3e6), id, fmt.Sprint("host", rng.IntN(3)), rng.Int64()})
	}
	s.insert(s.tbl, rows[:8]...)
	s.tx = s.begin(ReadCommitted)
	t.Cleanup(func() { s.must(s.tx.Rollback(bg)) })
	s.must(s.tx.Insert(bg, s.tbl, batchOf(rows[8:])))
	s.must(s.tx.Statement(bg))
	s.rows = scan(t, s.tx, Spec{Table: s.tbl})
	require.Len(t, s.rows, len(rows))

	// A site serves only coordinators that are registered.
	node := s.cluster.Node()
	session, err := s.registry.Register(bg, node+1, true)
	s.must(err)
	s.point = s.tx.readPoint(s.tbl.Storage())
	s.point.txn = replica.NewTxnIDs(session.Node, session.Epoch).Next()
	s.db.peers.shared.Store(true)

	log, err := raftlog.OpenStore(raftlog.Options{Dir: "log", FS: store.MemFS()})
	s.must(err)
	t.Cleanup(func() { s.must(log.Close()) })
	data, err := store.Open(store.Options{Dir: "data", FS: store.MemFS()})
	s.must(err)
	t.Cleanup(func() { s.must(data.Close()) })
	host, err := replica.Open(replica.Options{Log: log, Data: data, Node: session.Node, Epoch: 1})
	s.must(err)
	t.Cleanup(func() { s.must(host.Close()) })
	s.network = &tap{Network: s.db.Network(), requests: map[string][]byte{}, answers: map[string][]byte{}}
	s.caller = &DB{router: route.New(route.Options{
		Host: host, Self: session.Node, Network: s.network,
		Replicas: func(schema.GroupID) []schema.NodeID { return []schema.NodeID{node} },
	})}
	t.Cleanup(s.caller.router.Close)
	return s
}

func (s *testSite) locators() (list [][]byte) {
	for _, r := range s.rows {
		list = append(list, []byte(r.locator))
	}
	return list
}

func (s *testSite) probe() ([]version, error) {
	group, _, _, err := mvcc.SplitLocator(s.locators()[0])
	s.must(err)
	return s.caller.probe(bg, group, &s.point, s.locators())
}

func (s *testSite) fetch() ([]row, error) {
	f, err := s.tx.newRowFetcher(bg, s.tbl, siteColumns)
	s.must(err)
	f.db, f.point = s.caller, s.point
	pending := s.locators()
	return drain((&remoteScan{ctx: bg}).fetchFrom(f, func() (locators [][]byte, _ error) {
		locators, pending = pending, nil
		return locators, nil
	}))
}

func drain(next batchSource) (rows []row, err error) {
	for {
		b, err := next()
		if b == nil || err != nil {
			return rows, err
		}
		rows = appendBatch(rows, b)
	}
}

func appendBatch(rows []row, b *vector.Batch) []row {
	for i := range b.Len {
		rows = append(rows, row{b.Cols[0].Int(i), b.Cols[1].Int(i), string(b.Cols[2].Bytes(i)), b.Cols[3].Int(i)})
	}
	return rows
}

func (s *testSite) scanRequest(mode scanMode, order Order) []byte {
	read, err := s.tx.encodeRead(&s.point, s.db.allGroups())
	s.must(err)
	var w wire.Writer
	w.Uint(uint64(mode))
	w.Bytes(read)
	(&Spec{Table: s.tbl, Columns: siteColumns, Order: order}).write(&w)
	return w.B
}

// serveScan returns the messages with which the site answers a scan, from after msgOpened.
func (s *testSite) serveScan(ctx context.Context, request []byte) ([][]byte, error) {
	var out recordedStream
	if err := s.db.serveScan(ctx, request, &out); err != nil {
		return nil, err
	}
	return out.sent[1:], nil
}

// recordedStream stores what is sent. Recv returns the messages in received, and then end.
type recordedStream struct {
	sent, received [][]byte
	end            error
}

func (p *recordedStream) Close() {}

func (p *recordedStream) Send(message []byte) error {
	p.sent = append(p.sent, slices.Clone(message))
	return nil
}

func (p *recordedStream) Recv() (message []byte, err error) {
	if len(p.received) == 0 {
		return nil, p.end
	}
	message, p.received = p.received[0], p.received[1:]
	return message, nil
}

func replay(kinds []vector.Kind, messages ...[]byte) []*siteStream {
	return []*siteStream{{ctx: bg, scan: &Scan{}, stream: &recordedStream{received: messages, end: io.EOF}, decoder: vector.NewBlockDecoder(kinds...)}}
}

func (s *testSite) readRows(messages ...[]byte) (rows []row, err error) {
	return drain(mergeSlices(replay(kindsOf(s.tbl, siteColumns), messages...)))
}

func readLocators(messages ...[]byte) (all [][]byte, err error) {
	for next := mergeLocators(replay(entryColumns(), messages...), Order{By: KeyOrder}); ; {
		locators, err := next()
		if len(locators) == 0 || err != nil {
			return all, err
		}
		all = append(all, locators...)
	}
}

// Probes, fetches and scans return the same through messages as the transaction sees on its own node.
func TestSiteMessages(t *testing.T) {
	for seed := range uint64(2) {
		s := newTestSite(t, seed)
		var want []row
		for _, r := range s.rows {
			want = append(want, r.row)
		}
		versions, err := s.probe()
		require.NoError(t, err)
		for i, v := range versions {
			require.Equal(t, want[i].id < 8, v.found, "a probe finds only committed rows")
		}
		fetched, err := s.fetch()
		require.NoError(t, err)
		require.Equal(t, want, fetched)

		messages, err := s.serveScan(bg, s.scanRequest(sendRows, Order{}))
		require.NoError(t, err)
		scanned, err := s.readRows(messages...)
		require.NoError(t, err)
		require.ElementsMatch(t, want, scanned)

		messages, err = s.serveScan(bg, s.scanRequest(sendLocators, Order{By: KeyOrder}))
		require.NoError(t, err)
		locators, err := readLocators(messages...)
		require.NoError(t, err)
		require.ElementsMatch(t, s.locators(), locators)
	}
}

// decoder is a valid message, and the code that receives messages of its kind.
type decoder struct {
	name    string
	valid   []byte
	receive func(message []byte) error
}

func (s *testSite) decoders() []decoder {
	_, err := s.probe()
	s.must(err)
	_, err = s.fetch()
	s.must(err)
	// A damaged request may name a revision of the metadata that will never come. The context ends
	// that wait, and leaves a valid request alone.
	serve := func(name string, valid []byte, handle func(context.Context, []byte) error) decoder {
		return decoder{name, valid, func(message []byte) error {
			ctx, cancel := context.WithTimeout(bg, 10*time.Millisecond)
			defer cancel()
			if slices.Equal(message, valid) {
				ctx = bg
			}
			return handle(ctx, message)
		}}
	}
	call := func(method string) decoder {
		return serve(method+" request", s.network.requests[method], func(ctx context.Context, message []byte) error {
			_, err := s.db.Network().Call(ctx, s.cluster.Node(), method, message)
			return err
		})
	}
	answer := func(method string, ask func() error) decoder {
		return decoder{method + " answer", s.network.answers[method], func(message []byte) error {
			s.network.forged = append([]byte{}, message...)
			return ask()
		}}
	}
	scan := func(ctx context.Context, message []byte) error { _, err := s.serveScan(ctx, message); return err }
	rows, locators := s.scanRequest(sendRows, Order{}), s.scanRequest(sendLocators, Order{By: KeyOrder})
	first := func(request []byte) []byte {
		messages, err := s.serveScan(bg, request)
		s.must(err)
		return messages[0]
	}
	return []decoder{
		call(methodProbe), call(methodFetch), serve("scan of rows", rows, scan), serve("scan of locators", locators, scan),
		answer(methodProbe, func() error { _, err := s.probe(); return err }),
		answer(methodFetch, func() error { _, err := s.fetch(); return err }),
		{"rows", first(rows), func(message []byte) error { _, err := s.readRows(message); return err }},
		{"locators", first(locators), func(message []byte) error { _, err := readLocators(message); return err }},
	}
}

// A message that is cut short is refused, and one with a changed byte causes no panic.
func TestDamagedSiteMessages(t *testing.T) {
	for _, d := range newTestSite(t, 1).decoders() {
		require.NoError(t, d.receive(d.valid), d.name)
		for n := range d.valid {
			require.Error(t, d.receive(d.valid[:n]), "%s, cut to %d bytes", d.name, n)
		}
		rng := rand.New(rand.NewPCG(1, 2))
		for range 1000 {
			damaged := slices.Clone(d.valid)
			damaged[rng.IntN(len(damaged))] = byte(rng.Uint32())
			require.NotPanics(t, func() { _ = d.receive(damaged) }, "%s: %x", d.name, damaged)
		}
	}
}

// No site sends these messages, although their blocks have a correct checksum.
func TestInvalidBatchMessages(t *testing.T) {
	message := func(kind byte, rows int) []byte {
		b := vector.NewBuilder(entryColumns()...)
		for range rows {
			require.NoError(t, b.AppendDatums([]vector.Datum{vector.StringDatum("locator"), vector.StringDatum("key"), vector.IntDatum(0)}))
		}
		return new(vector.BlockEncoder).Append([]byte{kind, 0, 0, 0}, b.Batch())
	}
	_, err := readLocators(message(msgBatch, 1))
	require.NoError(t, err)
	_, err = readLocators(message(msgPaused+1, 1))
	require.ErrorIs(t, err, wire.ErrCorrupt, "an unknown kind")
	_, err = readLocators(message(msgBatch, 0))
	require.ErrorIs(t, err, wire.ErrCorrupt, "no rows")
}

func FuzzSiteMessages(f *testing.F) {
	decoders := newTestSite(f, 1).decoders()
	for i, d := range decoders {
		f.Add(uint8(i), d.valid)
	}
	f.Fuzz(func(_ *testing.T, kind uint8, message []byte) { _ = decoders[int(kind)%len(decoders)].receive(message) })
}
