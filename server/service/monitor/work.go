package monitor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/tick"
)

// This file shows and controls the background jobs of all nodes.

// appliedPoll is how often a node looks whether its replicas have applied their logs, while a client waits for that.
const appliedPoll = 5 * time.Millisecond

// NodeWork describes the background jobs of one node.
type NodeWork struct {
	Node schema.NodeID
	Jobs []background.Status
}

type workQuestions struct {
	list             *question[struct{}, NodeWork]
	hold, run, await *question[workRequest, workResult]
}

type workRequest struct {
	Name string
	// Caller is the background job that makes the request, if any. An earlier release ignores it.
	Caller string `json:",omitzero"`
	// Length is that of a hold, or the timeout of a wait.
	Length time.Duration
	// Committed has the log index that the replicas of each group should apply first.
	Committed map[schema.GroupID]uint64
}

type workResult struct {
	Node      schema.NodeID
	IsUnknown bool
	// Failure is the text of an error, or names the busy jobs.
	Failure string
}

// ErrRunFailed and ErrBusy begin the errors of RunWork and AwaitIdle that come from the jobs themselves.
var (
	ErrRunFailed = errors.New("the background job has failed")
	ErrBusy      = errors.New("background work is still going on")
)

func (m *Monitor) serveWork() {
	jobs, self := m.opts.Host.Background(), m.opts.Router.Self()
	// Close waits for the running calls, and these may take hours.
	open, stop := context.WithCancel(context.Background())
	m.remove = append(m.remove, stop)
	command := func(method string, do func(context.Context, workRequest) error) *question[workRequest, workResult] {
		return serve(m, method, func(ctx context.Context, request workRequest) (workResult, error) {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			defer context.AfterFunc(open, cancel)()
			err := do(background.WithCaller(ctx, request.Caller), request)
			result := workResult{Node: self, IsUnknown: errors.Is(err, background.ErrUnknown)}
			if err != nil && !result.IsUnknown {
				result.Failure = err.Error()
			}
			return result, ctx.Err()
		})
	}
	m.work = workQuestions{
		list:  serve(m, "monitor.work", func(context.Context, struct{}) (NodeWork, error) { return NodeWork{self, jobs.Statuses()}, nil }),
		hold:  command("monitor.hold-work", func(ctx context.Context, r workRequest) error { return jobs.Hold(ctx, r.Name, r.Length) }),
		run:   command("monitor.run-work", func(ctx context.Context, r workRequest) error { return jobs.Run(ctx, r.Name) }),
		await: command("monitor.await-idle", m.awaitIdleHere),
	}
}

// Work returns the jobs of each node that answers.
func (m *Monitor) Work(ctx context.Context) (all []NodeWork, silent []*NodeError) {
	return m.work.list.askAll(ctx, viewTimeout, struct{}{})
}

// HoldWork is background.Registry.Hold on all nodes. After a NodeError, the other nodes have the hold.
func (m *Monitor) HoldWork(ctx context.Context, name string, length time.Duration) error {
	// Only vital jobs differ between the nodes.
	if err := m.opts.Host.Background().CheckHold(name); err != nil {
		return err
	}
	results, failed := m.work.hold.askAll(ctx, background.Forever, workRequest{Name: name, Caller: background.Caller(ctx), Length: length})
	return workError(ErrRunFailed, results, failed)
}

// RunWork is background.Registry.Run on all nodes that have the job.
func (m *Monitor) RunWork(ctx context.Context, name string) error {
	if err := m.exposeWork(ctx); err != nil {
		return err
	}
	results, failed := m.work.run.askAll(ctx, background.Forever, workRequest{Name: name, Caller: background.Caller(ctx)})
	return workError(ErrRunFailed, results, failed)
}

// AwaitIdle waits until all replicas have applied their logs, and no node has background work that is due.
func (m *Monitor) AwaitIdle(ctx context.Context, timeout time.Duration) error {
	deadline := time.Now().Add(timeout)
	limited, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	// The work of a leader makes work for its followers, which the second round finds.
	for range 2 {
		// If the time is up, the nodes still say what they are doing.
		if err := m.exposeWork(limited); err != nil && limited.Err() == nil {
			return err
		}
		request := workRequest{Caller: background.Caller(ctx), Committed: map[schema.GroupID]uint64{}}
		for _, g := range m.Groups(limited) {
			request.Committed[g.ID] = g.Committed
		}
		request.Length = max(time.Until(deadline), 0)
		results, failed := m.work.await.askAll(ctx, request.Length+commandTimeout, request)
		if err := workError(ErrBusy, results, failed); err != nil {
			return err
		}
	}
	return nil
}

// exposeWork lets the jobs see all commits so far. They go by the horizon and by the published sizes of
// tables, which otherwise lag by some seconds.
func (m *Monitor) exposeWork(ctx context.Context) error {
	db := m.opts.DB
	if _, err := db.Horizon(ctx); err != nil {
		return err
	}
	return cmp.Or(db.Leaders.CatchUp(ctx), db.Leaders.AdvanceSafepoint(ctx), m.Report(ctx))
}

// minIdleWait gives the jobs without work the time to say so, so that a short timeout names only the busy ones.
const minIdleWait = 100 * time.Millisecond

func (m *Monitor) awaitIdleHere(ctx context.Context, request workRequest) error {
	ctx, cancel := context.WithTimeout(ctx, max(request.Length, minIdleWait))
	defer cancel()
	for id, index := range request.Committed {
		for g := m.opts.Host.Group(id); g != nil && g.Applied() < index; g = m.opts.Host.Group(id) {
			if tick.Sleep(ctx, appliedPoll) != nil {
				return fmt.Errorf("applying the log of group %d", id)
			}
		}
	}
	if busy := m.opts.Host.Background().AwaitIdle(ctx); len(busy) > 0 {
		return errors.New(strings.Join(busy, ", "))
	}
	return nil
}

// workError sums up the answers to a command. It wraps kind if some of them are failures.
func workError(kind error, results []workResult, failed []*NodeError) error {
	var failures []string
	isKnown := false
	for _, r := range results {
		if isKnown = isKnown || !r.IsUnknown; r.Failure != "" {
			failures = append(failures, fmt.Sprintf("node %d: %s", r.Node, r.Failure))
		}
	}
	switch {
	case len(failed) > 0:
		return failed[0]
	case len(failures) > 0:
		return fmt.Errorf("%w: %s", kind, strings.Join(failures, "; "))
	case !isKnown:
		return background.ErrUnknown
	}
	return nil
}
