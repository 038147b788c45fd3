package monitor

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/due"
	"github.com/dejaq/fasti/server/service/stats"
	"github.com/dejaq/fasti/server/service/vitals"
)

const (
	// viewTimeout is how long a view waits for a node before it leaves the node out.
	viewTimeout = time.Second
	// commandTimeout is how long a node may take for a request that cannot do without it.
	commandTimeout = 5 * time.Second
)

// Options configures a Monitor. All fields are required.
type Options struct {
	Router   *route.Router
	Cluster  *cluster.Cluster
	DB       *txn.DB
	Data     *store.Store
	Host     *replica.Host
	Activity *Activity
	Stats    *stats.Node
	Vitals   *vitals.History
	// Coordinators returns the living coordinators.
	Coordinators func() []live.Coordinator
	// NodeOf returns the node of a session.
	NodeOf func(pid uint32) schema.NodeID
	// Cancel cancels the statement of a session of this node, if the secret is that session's.
	Cancel func(pid, secret uint32)
	// Report publishes the row counts of the groups that this node leads.
	Report func(context.Context) error
	// KeepStatistics receives what another node has passed to ShareStatistics.
	KeepStatistics func(encoded []byte) error
	// Backlog measures a queue in a group that this node leads.
	Backlog func(context.Context, *replica.Group, schema.TableID) (*due.Backlog, error)
	// Warnings describes the faults and repairs of this node's replicas.
	Warnings func() []string
	// Reload makes this node read its configuration again.
	Reload func(context.Context, ReloadRequest) error
}

// Monitor is one node's window on the cluster. It is safe for concurrent use.
type Monitor struct {
	opts   Options
	remove []func()
	work   workQuestions

	sessions *question[filter, []Session]
	signal   *question[signal, struct{}]
	cancel   *question[cancelKey, struct{}]
	locks    *question[struct{}, []Lock]
	builds   *question[struct{}, []Build]
	health   *question[struct{}, nodeHealth]
	history  *question[struct{}, NodeHistory]
	report   *question[struct{}, int64]
	samples  *question[[]byte, struct{}]
	reload   *question[ReloadRequest, struct{}]

	counters   *question[struct{}, Counters]
	statements *question[struct{}, stats.Statements]
	reset      *question[stats.Key, struct{}]
}

// New returns a monitor that answers other nodes until Close.
func New(o Options) *Monitor {
	m := &Monitor{opts: o}
	m.serveWork()
	m.sessions = serve(m, "monitor.sessions", m.localSessions)
	m.signal = serve(m, "monitor.signal", m.localSignal)
	m.cancel = serve(m, "monitor.cancel", m.localCancel)
	m.locks = serve(m, "monitor.locks", m.localLocks)
	m.builds = serve(m, "monitor.builds", m.localBuilds)
	m.report = serve(m, "monitor.report", m.localReport)
	m.samples = serve(m, "monitor.samples", func(_ context.Context, encoded []byte) (struct{}, error) {
		return struct{}{}, o.KeepStatistics(encoded)
	})
	m.reload = serve(m, "monitor.reload", func(ctx context.Context, request ReloadRequest) (struct{}, error) {
		return struct{}{}, o.Reload(ctx, request)
	})
	m.health = serve(m, "monitor.health", m.localHealth)
	m.history = serve(m, "monitor.history", m.localHistory)
	m.counters = serve(m, "monitor.counters", m.localCounters)
	m.statements = serve(m, "monitor.statements", m.localStatements)
	m.reset = serve(m, "monitor.reset", m.localReset)
	m.remove = append(m.remove,
		o.Router.Handle(route.Reading(methodUsage), serveUsage),
		o.Router.Handle(route.Reading(methodSlices), m.serveSlices),
		o.Router.Handle(route.Reading(methodIndexes), m.serveShares),
		o.Router.Handle(route.Reading(methodBacklogs), m.serveBacklogs),
		o.Router.Handle(route.Reading(methodInfo), serveInfo))
	return m
}

// Close stops answering and waits for the running calls.
func (m *Monitor) Close() {
	for _, remove := range m.remove {
		remove()
	}
}

// ShareStatistics sends the planner's statistics of a table to the other coordinators. One that does not
// answer takes its own sample later.
func (m *Monitor) ShareStatistics(ctx context.Context, encoded []byte) {
	if len(m.nodes()) > 1 {
		m.samples.askAll(ctx, viewTimeout, encoded)
	}
}

// ReloadRequest asks a node to catch up with ALTER SYSTEM.
type ReloadRequest struct {
	// Files also makes it read its rules for connections again.
	Files bool
}

// Reload passes a request to all nodes, and returns why some have not fulfilled it.
func (m *Monitor) Reload(ctx context.Context, request ReloadRequest) []*NodeError {
	_, failed := m.reload.askAll(ctx, commandTimeout, request)
	return failed
}

// question is a request of type Q that each node answers with an A.
type question[Q, A any] struct {
	monitor *Monitor
	method  string
	answer  func(context.Context, Q) (A, error)
}

// serve registers the function with which this node answers a question.
func serve[Q, A any](m *Monitor, method string, answer func(context.Context, Q) (A, error)) *question[Q, A] {
	m.remove = append(m.remove, m.opts.Router.Mux().Handle(method, func(ctx context.Context, message []byte) ([]byte, error) {
		var request Q
		if err := json.Unmarshal(message, &request); err != nil {
			return nil, fmt.Errorf("%w: %w", wire.ErrCorrupt, err)
		}
		a, err := answer(ctx, request)
		if err != nil {
			return nil, err
		}
		return json.Marshal(a)
	}))
	return &question[Q, A]{m, method, answer}
}

// ask asks one node. The timeout does not apply to this node, which answers without encoding.
func (q *question[Q, A]) ask(ctx context.Context, node schema.NodeID, timeout time.Duration, request Q) (a A, err error) {
	router := q.monitor.opts.Router
	if node == router.Self() {
		return q.answer(ctx, request)
	}
	message, err := json.Marshal(request)
	if err != nil {
		return a, err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if message, err = router.Network().Call(ctx, node, q.method, message); err == nil {
		err = json.Unmarshal(message, &a)
	}
	return a, err
}

// NodeError says why a node has not answered.
type NodeError struct {
	Node schema.NodeID
	Err  error
}

func (e *NodeError) Error() string { return fmt.Sprintf("node %d: %v", e.Node, e.Err) }

// askAll asks every node that has a coordinator, concurrently.
func (q *question[Q, A]) askAll(ctx context.Context, timeout time.Duration, request Q) (answers []A, failed []*NodeError) {
	nodes := q.monitor.nodes()
	all, errs := make([]A, len(nodes)), make([]error, len(nodes))
	var calls sync.WaitGroup
	for i, node := range nodes {
		calls.Go(func() { all[i], errs[i] = q.ask(ctx, node, timeout, request) })
	}
	calls.Wait()
	for i, err := range errs {
		if err != nil {
			failed = append(failed, &NodeError{nodes[i], err})
		} else {
			answers = append(answers, all[i])
		}
	}
	return answers, failed
}

// nodes returns this node and all that have a coordinator, in ascending order.
func (m *Monitor) nodes() []schema.NodeID {
	nodes := []schema.NodeID{m.opts.Router.Self()}
	for _, c := range m.opts.Coordinators() {
		nodes = append(nodes, c.Node)
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}
