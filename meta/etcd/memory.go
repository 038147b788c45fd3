package etcd

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// Memory stands in for the etcd servers in a simulation. A real server uses files and sockets, so
// it cannot run in simulated time. Memory has the keys, revisions, transactions, leases and watches
// that a Store uses. It has no members and no quota, and it keeps its whole history. It is safe for
// concurrent use.
type Memory struct {
	mu   sync.Mutex
	keys map[string]*mvccpb.KeyValue
	// history has the events of each revision. Revisions 0 and 1 are empty, as in etcd.
	history [][]*mvccpb.Event
	changed chan struct{} // closed and replaced at each revision
	// leases has the timer of each lease that has not expired.
	leases    map[int64]*time.Timer
	lastLease int64
}

// Link is the simulated network between a Store and a Memory.
type Link interface {
	// Call delivers a request by running apply at most once. It returns nil if the answer has
	// arrived. After an error, apply may have run or may still run.
	Call(ctx context.Context, apply func()) error
	// AwaitEvents returns when a watch may receive its next events, or when ctx has ended.
	AwaitEvents(ctx context.Context)
}

// NewMemory returns a Memory without keys.
func NewMemory() *Memory {
	return &Memory{
		keys: map[string]*mvccpb.KeyValue{}, history: make([][]*mvccpb.Event, 2),
		changed: make(chan struct{}), leases: map[int64]*time.Timer{},
	}
}

// Connect returns a Store that reaches m through a link. The methods of the Store that concern
// members must not be called.
func (m *Memory) Connect(link Link, o Options) (*Store, error) {
	o.Dir = "unused"
	if err := o.ensureDefaults(); err != nil {
		return nil, err
	}
	s := &Store{opts: o, suspect: make(chan struct{}, 1)}
	s.closing, s.beginEnd = context.WithCancel(context.Background())
	c := memoryClient{m, link}
	s.useEndpoint(endpoint{client: &clientv3.Client{
		KV: clientv3.NewKVFromKVClient(memoryKV{c: c}, nil), Lease: memoryLeases{c: c}, Watcher: memoryWatcher{c: c},
	}}, 0)
	s.reachable.Store(true)
	return s, nil
}

func (m *Memory) revision() int64 { return int64(len(m.history) - 1) }

func (m *Memory) header() *pb.ResponseHeader { return &pb.ResponseHeader{Revision: m.revision()} }

func applyEvents(keys map[string]*mvccpb.KeyValue, events []*mvccpb.Event) {
	for _, e := range events {
		if keys[string(e.Kv.Key)] = e.Kv; e.Type == mvccpb.DELETE {
			delete(keys, string(e.Kv.Key))
		}
	}
}

// commit makes the events the next revision. Without events the revision stays.
func (m *Memory) commit(events []*mvccpb.Event) {
	if len(events) == 0 {
		return
	}
	applyEvents(m.keys, events)
	m.history = append(m.history, events)
	close(m.changed)
	m.changed = make(chan struct{})
}

// find returns the keys of a range in order, as of a revision or, for 0, the newest. An empty end
// selects the key from alone.
func (m *Memory) find(from, end []byte, rev int64) (found []*mvccpb.KeyValue) {
	keys := m.keys
	if rev != 0 && rev != m.revision() {
		keys = map[string]*mvccpb.KeyValue{}
		for _, events := range m.history[:rev+1] {
			applyEvents(keys, events)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		if key == string(from) || key > string(from) && key < string(end) {
			found = append(found, keys[key])
		}
	}
	return found
}

func (m *Memory) get(r *pb.RangeRequest) *pb.RangeResponse {
	found := m.find(r.Key, r.RangeEnd, r.Revision)
	response := &pb.RangeResponse{Header: m.header(), Count: int64(len(found)), Kvs: found}
	if r.Limit > 0 && response.Count > r.Limit {
		response.Kvs, response.More = found[:r.Limit], true
	}
	return response
}

// holds evaluates a condition. A missing key has the revisions 0, and no value equals its value.
func (m *Memory) holds(c *pb.Compare) bool {
	found := m.find(c.Key, c.RangeEnd, 0)
	if len(found) == 0 {
		if c.Target == pb.Compare_VALUE {
			return false
		}
		found = []*mvccpb.KeyValue{{}}
	}
	want := map[pb.Compare_CompareResult]int{pb.Compare_LESS: -1, pb.Compare_EQUAL: 0, pb.Compare_GREATER: 1}[c.Result]
	return !slices.ContainsFunc(found, func(kv *mvccpb.KeyValue) bool {
		switch c.Target {
		case pb.Compare_VALUE:
			return bytes.Compare(kv.Value, c.GetValue()) != want
		case pb.Compare_CREATE:
			return cmp.Compare(kv.CreateRevision, c.GetCreateRevision()) != want
		default:
			return cmp.Compare(kv.ModRevision, c.GetModRevision()) != want
		}
	})
}

func (m *Memory) deletion(kv *mvccpb.KeyValue) *mvccpb.Event {
	return &mvccpb.Event{Type: mvccpb.DELETE, Kv: &mvccpb.KeyValue{Key: kv.Key, ModRevision: m.revision() + 1}}
}

func (m *Memory) txn(r *pb.TxnRequest) (*pb.TxnResponse, error) {
	response := &pb.TxnResponse{Succeeded: !slices.ContainsFunc(r.Compare, func(c *pb.Compare) bool { return !m.holds(c) })}
	ops := r.Failure
	if response.Succeeded {
		ops = r.Success
	}
	var events []*mvccpb.Event
	for _, op := range ops {
		switch op := op.Request.(type) {
		case *pb.RequestOp_RequestRange:
			response.Responses = append(response.Responses,
				&pb.ResponseOp{Response: &pb.ResponseOp_ResponseRange{ResponseRange: m.get(op.RequestRange)}})
		case *pb.RequestOp_RequestDeleteRange:
			for _, kv := range m.find(op.RequestDeleteRange.Key, op.RequestDeleteRange.RangeEnd, 0) {
				events = append(events, m.deletion(kv))
			}
		case *pb.RequestOp_RequestPut:
			put, rev := op.RequestPut, m.revision()+1
			if put.Lease != 0 && m.leases[put.Lease] == nil {
				return nil, rpctypes.ErrLeaseNotFound
			}
			created := cmp.Or(m.keys[string(put.Key)].GetCreateRevision(), rev)
			events = append(events, &mvccpb.Event{
				Kv: &mvccpb.KeyValue{Key: put.Key, Value: put.Value, Lease: put.Lease, CreateRevision: created, ModRevision: rev},
			})
		}
	}
	m.commit(events)
	response.Header = m.header()
	return response, nil
}

// expire ends a lease and deletes its keys.
func (m *Memory) expire(lease int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.leases, lease)
	var events []*mvccpb.Event
	for _, key := range slices.Sorted(maps.Keys(m.keys)) {
		if kv := m.keys[key]; kv.Lease == lease {
			events = append(events, m.deletion(kv))
		}
	}
	m.commit(events)
}

// memoryClient is the connection of one Store to a Memory.
type memoryClient struct {
	*Memory
	link Link
}

// callMemory sends a request over the link, and runs serve under the mutex when it arrives.
func callMemory[T any](ctx context.Context, c memoryClient, serve func() (*T, error)) (*T, error) {
	var response *T
	var refusal error
	if err := c.link.Call(ctx, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		response, refusal = serve()
	}); err != nil {
		return nil, err
	}
	return response, refusal
}

// The next three types embed a nil interface for the methods that a Store never calls.

type memoryKV struct {
	pb.KVClient
	c memoryClient
}

func (k memoryKV) Range(ctx context.Context, r *pb.RangeRequest, _ ...grpc.CallOption) (*pb.RangeResponse, error) {
	return callMemory(ctx, k.c, func() (*pb.RangeResponse, error) { return k.c.get(r), nil })
}

func (k memoryKV) Txn(ctx context.Context, r *pb.TxnRequest, _ ...grpc.CallOption) (*pb.TxnResponse, error) {
	return callMemory(ctx, k.c, func() (*pb.TxnResponse, error) { return k.c.txn(r) })
}

type memoryLeases struct {
	clientv3.Lease
	c memoryClient
}

func (l memoryLeases) Grant(ctx context.Context, ttl int64) (*clientv3.LeaseGrantResponse, error) {
	return callMemory(ctx, l.c, func() (*clientv3.LeaseGrantResponse, error) {
		// The ID carries the time to live in its low bits, so that a renewal needs no other state.
		l.c.lastLease++
		id := l.c.lastLease<<32 | ttl
		l.c.leases[id] = time.AfterFunc(time.Duration(ttl)*time.Second, func() { l.c.expire(id) })
		return &clientv3.LeaseGrantResponse{ID: clientv3.LeaseID(id), TTL: ttl}, nil
	})
}

func (l memoryLeases) KeepAliveOnce(ctx context.Context, id clientv3.LeaseID) (*clientv3.LeaseKeepAliveResponse, error) {
	return callMemory(ctx, l.c, func() (*clientv3.LeaseKeepAliveResponse, error) {
		timer, ttl := l.c.leases[int64(id)], int64(id)&(1<<32-1)
		if timer == nil || !timer.Stop() {
			return nil, rpctypes.ErrLeaseNotFound
		}
		timer.Reset(time.Duration(ttl) * time.Second)
		return &clientv3.LeaseKeepAliveResponse{ID: id, TTL: ttl}, nil
	})
}

type memoryWatcher struct {
	clientv3.Watcher
	c memoryClient
}

// Watch reports the changes of all keys, because a Mirror watches nothing less.
func (w memoryWatcher) Watch(ctx context.Context, key string, opts ...clientv3.OpOption) clientv3.WatchChan {
	out := make(chan clientv3.WatchResponse)
	go func() {
		defer close(out)
		for next := clientv3.OpGet(key, opts...).Rev(); ctx.Err() == nil; {
			w.c.mu.Lock()
			events, header, changed := slices.Concat(w.c.history[next:]...), w.c.header(), w.c.changed
			w.c.mu.Unlock()
			if len(events) > 0 {
				next = header.Revision + 1
				if w.c.link.AwaitEvents(ctx); ctx.Err() != nil {
					return
				}
				select {
				case out <- clientv3.WatchResponse{Header: header, Events: events}:
				case <-ctx.Done():
				}
			}
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	}()
	return out
}
