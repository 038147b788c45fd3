package replica

import (
	"context"
	"fmt"
)

// budgetBytes bounds the proposals of a group that are not applied yet. A proposer waits until its
// entry fits. An entry that is larger than the budget takes all of it.
const budgetBytes = 8 << 20

// A request of more than bulkBytes is a bulk write. Those may take only bulkBudgetBytes of the budget,
// so a small commit never queues behind more than that, however many loads are running.
const bulkBytes, bulkBudgetBytes = 64 << 10, 4<<20 + 64<<10

// admitBulk waits until a request of the given size may be proposed. The caller calls done after its
// entry has been applied.
func (cm *Committer) admitBulk(ctx context.Context, bytes int) (done func(), err error) {
	if bytes <= bulkBytes {
		return func() {}, nil
	}
	n := min(int64(bytes), bulkBudgetBytes)
	return func() { cm.bulkBudget.Release(n) }, cm.bulkBudget.Acquire(ctx, n)
}

// cost is what a proposal takes of the budget.
func cost(bytes int) int64 { return min(budgetBytes, int64(bytes)+256) }

// propose hands an entry to Raft in the leader's term. If it returns nil, done will be called exactly
// once. After an error, done is not called. encode appends the command's body, whose length is about
// size.
func (l *leader) propose(ctx context.Context, cmd command, size int, encode func([]byte) []byte, done func(*result)) error {
	p, err := l.newProposal(ctx, cmd, size, encode, done)
	if err == nil {
		l.g.committer.driveProposal(p)
	}
	return err
}

// newProposal is the part of propose that may wait. The caller passes its result to driveProposal.
func (l *leader) newProposal(ctx context.Context, cmd command, size int, encode func([]byte) []byte, done func(*result)) (*proposal, error) {
	g := l.g
	p := &proposal{l: l, term: l.term, number: g.h.proposals.Add(1)}
	p.data = encode(appendHeader(make([]byte, 0, headerSize+size), cmd, p.term, p.number))
	if len(p.data) > maxEntry {
		return nil, ErrTooLarge
	}
	n := cost(len(p.data))
	if err := g.committer.budget.Acquire(ctx, n); err != nil {
		return nil, err
	}
	p.done = func(r *result) {
		g.committer.budget.Release(n)
		done(r)
	}
	g.m.mu.Lock()
	if !l.alive() {
		g.m.mu.Unlock()
		g.committer.budget.Release(n)
		return nil, g.h.closedOr(ErrNotLeader)
	}
	l.proposals[p.number] = p
	g.m.mu.Unlock()
	return p, nil
}

func (cm *Committer) driveProposal(p *proposal) {
	cm.g.driver.drive(func(in *letters) { in.props = append(in.props, p) })
}

// submit proposes an entry and waits until it is applied. An error that is not the
// refusal of the command, in the result, wraps ErrUnknown when the entry may still
// be applied.
func (l *leader) submit(ctx context.Context, cmd command, size int, encode func([]byte) []byte) (*result, error) {
	done, err := l.g.committer.admitBulk(ctx, size)
	if err != nil {
		return nil, err
	}
	defer done()
	switch { // commits do not come here
	case size <= bulkBytes:
	case cmd == cmdMove && size > 1<<20: // only an Export has such pages, and it knows when they can wait
	case cmd == cmdStage:
		defer l.g.paceWrite(ctx, size)()
	case cmd != cmdCheckpoint && cmd != cmdPredecessors: // those hold up the trimming on which a queue depends
		defer l.g.paceWrite(ctx, 0)() // packing removes more than it adds
	}
	ch := make(chan *result, 1)
	if err := l.propose(ctx, cmd, size, encode, func(r *result) { ch <- r }); err != nil {
		return nil, err
	}
	select {
	case r := <-ch:
		return r, r.err
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", ErrUnknown, ctx.Err())
	}
}

// applied finds the proposal of an entry that was applied; mu is held.
func (cm *Committer) applied(r *result) {
	// The proposals of an earlier term were answered when it ended.
	if l := cm.g.leader; l != nil && l.term == r.term {
		if p := l.proposals[r.number]; p != nil {
			cm.finish(p, r)
		}
	}
}

// finishProposal refuses a proposal that did not get into the log.
func (cm *Committer) finishProposal(p *proposal, err error) {
	cm.g.m.mu.Lock()
	defer cm.g.m.mu.Unlock()
	// The end of its term may have finished it already.
	if p.l.proposals[p.number] == p {
		cm.finish(p, &result{err: err})
	}
}

// finish ends a proposal; mu is held.
func (cm *Committer) finish(p *proposal, r *result) {
	delete(p.l.proposals, p.number)
	p.done(r)
}
