package txn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/meta/schema"
)

// These are part of the protocol between releases.
const (
	methodProbe, methodFetch, methodScan = "site.probe", "site.fetch", "site.scan"
	methodLockRow                        = "site.lock-row"
	// These are the first byte of a request for a scan's rows by slice, and for its locators.
	sendSlices, sendLocators = 1, 2
)

// testSite is a node that leads all groups, and a transaction whose reads reach it as messages.
type testSite struct {
	*env
	tbl *schema.Table
	// tx has uncommitted writes, rows is what it sees, and point is where it reads.
	tx    *Txn
	rows  []found
	point read.Point
	// caller belongs to a node without replicas. Its calls pass through network.
	caller  *remotescan.Env
	network *tap
	// leaderless makes the next search for a leader fail. An ordered scan then cannot rely on one
	// site, and merges the sites' messages.
	leaderless bool
}

// tap remembers the last request and answer of each method. If forged is set, that is the answer to
// every probe and fetch, and the only batch of every scan.
type tap struct {
	wire.Network
	requests, answers map[string][]byte
	forged            []byte
	// serveScan returns the messages with which the site answers a scan.
	serveScan func(ctx context.Context, request []byte) ([][]byte, error)
}

func (n *tap) Stream(ctx context.Context, _ schema.NodeID, method string, request []byte) (wire.Stream, error) {
	if n.forged != nil {
		return &recordedStream{received: [][]byte{{0}, n.forged}, end: io.EOF}, nil
	}
	messages, err := n.serveScan(ctx, request)
	if len(messages) > 1 {
		n.requests[method], n.answers[method] = request, messages[1]
	}
	return &recordedStream{received: messages, end: cmp.Or(err, io.EOF)}, nil
}

func (n *tap) Call(ctx context.Context, node schema.NodeID, method string, request []byte) ([]byte, error) {
	if method != methodProbe && method != methodFetch && method != methodLockRow {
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
	s.rows = scan(t, s.tx, read.Spec{Table: s.tbl})
	require.Len(t, s.rows, len(rows))

	// A site serves only coordinators that are registered.
	node := s.cluster.Node()
	session, err := s.registry.Register(bg, node+1, true)
	s.must(err)
	s.point = s.tx.statement().Point(s.tbl.Storage())
	s.point.Txn = replica.NewTxnIDs(session.Node, session.Epoch).Next()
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
	s.network = &tap{Network: s.db.Network(), requests: map[string][]byte{}, answers: map[string][]byte{}, serveScan: s.serveScan}
	s.caller = &remotescan.Env{Local: &s.db.local, Router: route.New(route.Options{
		Host: host, Self: session.Node, Network: s.network,
		Replicas: func(schema.GroupID) []schema.NodeID {
			if s.leaderless {
				s.leaderless = false
				return nil
			}
			return []schema.NodeID{node}
		},
	})}
	t.Cleanup(s.caller.Router.Close)
	return s
}

func (s *testSite) locators() (list [][]byte) {
	for _, r := range s.rows {
		list = append(list, []byte(r.locator))
	}
	return list
}

// foreignStatement makes a statement appear to be of another node.
type foreignStatement struct {
	statement
	point read.Point
}

func (f foreignStatement) Point(schema.TableID) read.Point { return f.point }

// remote returns the transaction's statement as if the caller's node ran it.
func (s *testSite) remote() *remotescan.Statement {
	st := s.tx.statement().remote()
	st.Env, st.Coordinator = s.caller, foreignStatement{s.tx.statement(), s.point}
	return st
}

// probe reports for each row whether the site has found it.
func (s *testSite) probe() (found []bool, err error) {
	p := s.caller.NewProber(s.point)
	for _, l := range s.locators() {
		group, _, _, err := mvcc.SplitLocator(l)
		s.must(err)
		p.Want(group, l)
	}
	if err := p.Run(bg); err != nil {
		return nil, err
	}
	for _, l := range s.locators() {
		_, _, ok, err := p.Newest(l)
		s.must(err)
		found = append(found, ok)
	}
	return found, p.Close()
}

func (s *testSite) fetch() ([]row, error) {
	dst, all := vector.NewBuilder(read.KindsOf(s.tbl, siteColumns)...), vector.Batch{Len: len(s.rows)}
	if _, err := s.remote().Fetch(bg, s.tbl, siteColumns, locatorsOf(s.rows), all.Rows().Selection(), dst, true); err != nil {
		return nil, err
	}
	return appendBatch(nil, dst.Batch()), nil
}

func appendBatch(rows []row, b *vector.Batch) []row {
	for i := range b.Len {
		rows = append(rows, row{b.Cols[0].Int(i), b.Cols[1].Int(i), string(b.Cols[2].Bytes(i)), b.Cols[3].Int(i)})
	}
	return rows
}

func (s *testSite) scanRemotely(order read.OrderBy) (_ []row, err error) {
	sc, err := s.remote().Open(bg, &read.Spec{Table: s.tbl, Columns: []int{3, 0, 2, 1}, Order: read.Order{By: order}})
	if err != nil {
		return nil, err
	}
	r, err := sc.Open()
	s.must(err)
	defer func() { err = errors.Join(err, r.Close(), sc.Close()) }()
	var all []found
	for {
		m, err := r.Next()
		if m == nil || err != nil {
			return rowsOf(all), err
		}
		if all, err = decodeRows(all, m, 4, false); err != nil {
			return nil, err
		}
	}
}

// locatorRequest returns a request for the locators of all rows.
func (s *testSite) locatorRequest() []byte {
	_, err := s.scanRemotely(read.KeyOrder)
	s.must(err)
	return append([]byte{sendLocators}, s.network.requests[methodScan][1:]...)
}

// visitRequest returns the argument of DB.Visit for a scan, without sending it.
func (s *testSite) visitRequest() (request []byte) {
	s.must(s.remote().AtSites(bg, &read.Spec{Table: s.tbl}, func(_ context.Context, _ schema.NodeID, r []byte) error {
		request = r
		return nil
	}))
	return request
}

func (s *testSite) serveScan(ctx context.Context, request []byte) ([][]byte, error) {
	var out recordedStream
	err := s.db.sites.ServeScan(ctx, request, &out)
	return out.sent, err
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

// Probes, fetches and scans return the same through messages as the transaction sees on its own node.
func TestSiteMessages(t *testing.T) {
	for seed := range uint64(2) {
		s := newTestSite(t, seed)
		var want []row
		for _, r := range s.rows {
			want = append(want, r.row)
		}
		exists, err := s.probe()
		require.NoError(t, err)
		for i, found := range exists {
			require.Equal(t, want[i].id < 8, found, "a probe finds only committed rows")
		}
		fetched, err := s.fetch()
		require.NoError(t, err)
		require.Equal(t, want, fetched)

		scanned, err := s.scanRemotely(read.NoOrder)
		require.NoError(t, err)
		require.ElementsMatch(t, want, scanned)

		messages, err := s.serveScan(bg, s.locatorRequest())
		require.NoError(t, err)
		const header = 4 // the kind, two small numbers and an empty sort key
		b, err := vector.NewBlockDecoder(vector.Bytes, vector.Bytes, vector.Int64).Decode(messages[1][header:])
		require.NoError(t, err)
		var locators [][]byte
		for i := range b.Len {
			locators = append(locators, b.Cols[0].Bytes(i))
		}
		require.ElementsMatch(t, s.locators(), locators)
	}
}

// The locators and slices that a real site sends pass through the coordinator's merges whole.
func TestMergedSiteMessages(t *testing.T) {
	for order, mode := range map[read.OrderBy]byte{read.KeyOrder: sendLocators, read.SliceOrder: sendSlices} {
		s := newTestSite(t, 1)
		s.leaderless = true
		got, err := s.scanRemotely(order)
		require.NoError(t, err)
		require.Equal(t, mode, s.network.requests[methodScan][0])
		require.ElementsMatch(t, rowsOf(s.rows), got)
		if order == read.KeyOrder {
			require.True(t, slices.IsSortedFunc(got, func(a, b row) int { return cmp.Compare(a.id, b.id) }))
		}
	}
}

// decoder is a valid message, and the code that receives messages of its kind.
type decoder struct {
	name    string
	valid   []byte
	receive func(message []byte) error
}

// lockRow asks for a key without a row. Damaged copies of that request then do not wait for each other's locks.
func (s *testSite) lockRow() error {
	shard := s.db.opts.Cluster.View().Slice(s.tbl.Storage(), 0, 0)[0]
	locator := append(keys.AppendRowPrefix(nil, shard.Group, shard.ID), "missing"...)
	_, err := s.caller.LockRow(bg, s.caller.Router.Group(shard.Group), &remotescan.RowLock{Txn: s.point.Txn, Locator: locator, Strength: replica.Update})
	return err
}

func (s *testSite) decoders() []decoder {
	_, err := s.probe()
	s.must(err)
	_, err = s.fetch()
	s.must(err)
	s.must(s.lockRow())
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
	locators := s.locatorRequest()
	_, err = s.scanRemotely(read.NoOrder)
	s.must(err)
	rows := s.network.requests[methodScan]
	return []decoder{
		call(methodProbe), call(methodFetch), serve("scan of rows", rows, scan), serve("scan of locators", locators, scan),
		call(methodLockRow), answer(methodLockRow, s.lockRow),
		answer(methodProbe, func() error { _, err := s.probe(); return err }),
		answer(methodFetch, func() error { _, err := s.fetch(); return err }),
		answer(methodScan, func() error { _, err := s.scanRemotely(read.NoOrder); return err }),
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

func FuzzSiteMessages(f *testing.F) {
	decoders := newTestSite(f, 1).decoders()
	for i, d := range decoders {
		f.Add(uint8(i), d.valid)
	}
	f.Fuzz(func(_ *testing.T, kind uint8, message []byte) { _ = decoders[int(kind)%len(decoders)].receive(message) })
}
