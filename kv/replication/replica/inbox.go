package replica

import (
	"sync"

	pb "go.etcd.io/raft/v3/raftpb"
)

// inbox is what waits for a group's worker.
type inbox struct {
	mu     sync.Mutex
	queued bool // a turn will come: the group is in its worker's ready channel, or being driven
	closed bool // the replica has stopped, and nothing is accepted
	letters
}

// letters is the content of an inbox. It needs no bound of its own. The group's budget bounds props,
// and Raft's limits on outstanding work bound msgs. The senders of reads and calls wait for their
// answers.
type letters struct {
	ticks int
	msgs  []*pb.Message
	props []*proposal
	reads []uint64
	calls []func()
	// unreachable are replicas that the Transport does not reach.
	unreachable []uint64
	// snapshots have arrived; installed says that the one which raft took is installed.
	snapshots []*incoming
	installed bool
}

// put adds to the inbox and reports whether the caller has to see to it.
func (in *inbox) put(add func(*letters)) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.closed {
		return false
	}
	add(&in.letters)
	queued := in.queued
	in.queued = true
	return !queued
}

// close drops the contents of the inbox and everything that is added later.
func (in *inbox) close() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.closed, in.letters = true, letters{}
}

// leave adds a message without waking the worker. The message waits for the group's next turn, which
// comes with the next heartbeat at the latest.
func (in *inbox) leave(m *pb.Message) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.msgs = append(in.msgs, m)
}

// take empties the inbox.
func (in *inbox) take() letters {
	in.mu.Lock()
	defer in.mu.Unlock()
	out := in.letters
	in.queued, in.letters = false, letters{}
	return out
}
