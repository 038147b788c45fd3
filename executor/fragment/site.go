package fragment

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/base/spool"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/executor/operator/agg"
	"github.com/dejaq/fasti/executor/operator/scan"
	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// flushAfter is how long after its last message a site collects small batches into one. Rows that
// are found rarely are therefore sent at once.
const flushAfter = time.Millisecond

// pacedRows is how many examined rows end the first message of a paced fragment. Each further message may
// take four times as many.
const pacedRows = 32

// maxNotices bounds the notices of one fragment. A session keeps no more for a statement.
const maxNotices = 100

// Site runs the fragments of any coordinator. It is safe for concurrent use.
type Site struct {
	// Build makes the operators of a fragment. The Site calls release after it has closed them.
	Build func(ctx context.Context, t Task) (root op.Operator, release func(), err error)
	// Memory is the node's budget for running statements, and Spool holds its temporary files.
	Memory *op.Account
	Spool  *spool.Dir
	// Workers is how many goroutines one fragment may use.
	Workers int
	// Admission makes long fragments give way. It may be nil.
	Admission *admission.Controller
	// Zones caches time zones. It may be nil.
	Zones *value.Zones
	// Version is the release of this node. A coordinator with another one gets ErrVersion.
	Version string
	Logger  *slog.Logger
	// Counters, if not nil, counts the fragments.
	Counters *Counters
	// Rows, if not nil, counts the rows that the fragments read.
	Rows *op.RowCounts

	plans PlanCache[physical.Node, Operators]
}

// maxKeptPlanBytes bounds the encoding of a plan that a site keeps.
const maxKeptPlanBytes = 16 << 10

// Operators is what one run of a fragment leaves to the next.
type Operators struct {
	// Root is nil in the first run. Rebind makes it read from another store. Build sets both, unless it
	// makes operators that cannot run again.
	Root   op.Operator
	Rebind func(scan.Store)

	scalars compute.ScalarCache
}

// Counters says how many fragments a node has begun, and how many of them still run.
type Counters struct{ Total, Running atomic.Int64 }

// Task is a fragment that a site has received and checked.
type Task struct {
	// Read says which rows this site is to scan, as Router.AtSites gave it to the coordinator.
	Read []byte
	Plan physical.Node
	// Inputs has the right sides of the plan's joins.
	Inputs map[*physical.Input]op.Operator
	// Stats is where the operators of each node are measured; nil if nobody asked.
	Stats map[physical.Node]*op.Stats
	// Kept is nil if the operators will serve only this run.
	Kept *Operators
}

// Serve is the handler of Method, for wire.Mux.HandleExchange. It returns the last message.
func (s *Site) Serve(ctx context.Context, message []byte, pipe wire.Pipe) (last []byte, err error) {
	if c := s.Counters; c != nil {
		c.Total.Add(1)
		c.Running.Add(1)
		defer c.Running.Add(-1)
	}
	defer func() {
		// A bug in an operator ends one statement, as it does in a session, and not the node.
		if p := recover(); p != nil {
			s.Logger.Error("failed to run a fragment", slog.Any("panic", p), slog.String("stack", string(debug.Stack())))
			err = sqlerr.New(sqlerr.InternalError, "internal error in a fragment of the statement")
		}
		err = knownErrors().Encode(err)
	}()
	var hash [32]byte
	var known *physical.Node
	m, read, err := decodeRequest(message, s.Version, s.Zones, func(encoded []byte, joins int) (physical.Node, error) {
		// The operators of a join hold its right side, which comes with each request.
		if joins > 0 || len(encoded) > maxKeptPlanBytes {
			return decodePlan(encoded, joins)
		}
		hash = sha256.Sum256(encoded)
		if known = s.plans.Find(hash); known == nil {
			plan, err := decodePlan(encoded, joins)
			if err != nil {
				return nil, err
			}
			known = s.plans.Add(hash, &plan)
		}
		return *known, nil
	})
	if err != nil {
		return nil, err
	}
	out := &sender{pipe: pipe, paced: m.paced, brief: m.brief, counts: &op.RowCounts{Node: s.Rows}}
	o := m.options
	o.Memory, o.Spool, o.Workers, o.Notice = s.Memory, s.Spool.Space(m.fileLimit), min(s.Workers, cmp.Or(o.SiteWorkers, s.Workers)), out.notice
	q := op.NewContext(s.Admission.Ensure(ctx), o)
	q.Rows = out.counts
	defer q.Close()

	task := Task{Read: read, Plan: m.plan, Inputs: map[*physical.Input]op.Operator{}}
	nodes, chunks, budget := spine(m.plan), m.chunks, int64(MaxSideBytes)
	var sides []*Side
	defer func() {
		for _, side := range sides {
			side.account.Close()
		}
	}()
	for _, n := range slices.Backward(nodes) {
		if j, ok := n.(*physical.Join); ok {
			side := newSide(q, j.Right.Fields())
			sides = append(sides, side)
			if err := side.receive(pipe, chunks[0], budget); err != nil {
				return nil, err
			}
			input, _ := j.Right.(*physical.Input) // checkPlan has seen to it
			task.Inputs[input], chunks, budget = side.Reader(), chunks[1:], budget-side.bytes
		}
	}
	var stats []*op.Stats
	if m.profiled {
		task.Stats = map[physical.Node]*op.Stats{}
		for _, n := range nodes {
			task.Stats[n] = new(op.Stats)
			stats = append(stats, task.Stats[n])
		}
	}
	if known != nil && !m.profiled {
		task.Kept = cmp.Or(s.plans.Take(hash, known), new(Operators))
		q.Scalars = &task.Kept.scalars
	}
	busy, err := s.run(q, task, out)
	if err != nil {
		return nil, err
	}
	// Idle operators still hold their last result, which no account covers.
	if o := task.Kept; o != nil && op.CanReuse(o.Root) && int64(len(message)+cap(out.rows))+q.Text.Used() <= MaxIdleText {
		o.Rebind(nil)
		s.plans.Keep(hash, known, o)
	}
	if err := out.sendNotices(); err != nil {
		return nil, err
	}
	return out.lastMessage(summary{time: busy, stats: stats}), nil
}

// receive reads the chunks of a right side.
func (s *Side) receive(pipe wire.Pipe, chunks int, budget int64) error {
	for range chunks {
		chunk, err := pipe.Recv()
		if err != nil {
			return err
		}
		if s.bytes += int64(len(chunk)); s.bytes > budget {
			return fmt.Errorf("%w: the right sides of a fragment are too large", wire.ErrCorrupt)
		}
		if err := s.account.Set(s.bytes); err != nil {
			return err
		}
		s.chunks = append(s.chunks, chunk)
	}
	return nil
}

// run sends the rows of a task, and returns the time that its operators took.
func (s *Site) run(q *op.Context, task Task, out *sender) (busy time.Duration, err error) {
	root, release, err := s.Build(q.Go, task)
	if err != nil {
		return 0, err
	}
	defer release()
	// Combining does not make the values of percentiles fewer, and other sites may have the rows between two runs.
	staysApart := func(g physical.Agg) bool { return g.Selects() || g.ByRuns() }
	if a := partialOf(task.Plan); a != nil && a != task.Plan && q.Workers > 1 && !slices.ContainsFunc(a.Aggs, staysApart) {
		combined, err := agg.NewCombine(root, a)
		if err != nil {
			return 0, errors.Join(err, root.Close())
		}
		root = combined
	}
	var measured op.Stats
	root = op.Measure(root, &measured)
	defer func() {
		if closeErr := root.Close(); err == nil {
			err = closeErr
		}
		busy = measured.Total
	}()
	if err := root.Open(q); err != nil {
		return 0, err
	}
	if err := out.sendOpened(); err != nil {
		return 0, err
	}
	account := q.Memory.Child("fragment")
	defer account.Close()
	for !out.stopped {
		b, err := root.Next()
		if err != nil {
			// The notices and rows came before the error. If they cannot be sent, neither can the error.
			if op.IsRowError(err) {
				_ = out.flush()
			} else {
				_ = out.sendNotices()
			}
			return 0, err
		}
		if b == nil && out.brief && !out.paced {
			return 0, nil // the last message takes the remaining rows along
		}
		if b == nil {
			return 0, out.flush()
		}
		if err := out.add(b); err != nil {
			return 0, err
		}
		if err := account.Set(int64(cap(out.rows))); err != nil {
			return 0, err
		}
	}
	return 0, nil
}

// sender sends the rows and notices of a fragment.
type sender struct {
	pipe     wire.Pipe
	paced    bool
	brief    bool
	stopped  bool // the coordinator wants no more rows
	encoder  vector.BlockEncoder
	rows     []byte // the message that is being filled
	sent     time.Time
	messages int
	counts   *op.RowCounts // of this fragment alone

	mu      sync.Mutex // guards what follows, which workers write
	notices []*sqlerr.Error
	noticed int
}

func (s *sender) sendOpened() error {
	if s.brief {
		return nil // the first message says as much
	}
	return s.pipe.Send([]byte{kindOpened})
}

func (s *sender) add(b *vector.Batch) error {
	if len(s.rows) == 0 {
		s.rows = binary.BigEndian.AppendUint64(append(s.rows, kindRows), 0) // flush fills in the count
	}
	s.rows = s.encoder.Append(s.rows, b)
	// A scan examines thousands of rows within flushAfter, where a paced consumer may lack just one.
	isAhead := s.paced && s.messages < pacedMessages && s.counts.Read() >= pacedRows<<(2*s.messages)
	if !isAhead && len(s.rows) < messageBytes && (s.brief || time.Since(s.sent) < flushAfter) {
		return nil
	}
	return s.flush()
}

// flush sends the rows that were added, and waits for the reply if the fragment is paced.
func (s *sender) flush() error {
	if err := s.sendNotices(); err != nil || len(s.rows) == 0 {
		return err
	}
	binary.BigEndian.PutUint64(s.rows[1:], uint64(s.counts.Read()))
	if err := s.pipe.Send(s.rows); err != nil {
		return err
	}
	s.rows = s.rows[:0]
	s.messages++
	if s.paced {
		reply, err := s.pipe.Recv()
		if err != nil {
			return err
		}
		if len(reply) != 1 || reply[0] < replyNext || reply[0] > replyStop {
			return fmt.Errorf("%w: invalid reply to rows", wire.ErrCorrupt)
		}
		s.paced, s.stopped = reply[0] == replyNext, reply[0] == replyStop
	}
	s.sent = time.Now()
	return nil
}

// lastMessage completes and encodes the summary, together with the rows that have not been sent.
func (s *sender) lastMessage(end summary) []byte {
	if end.messages, end.examined = s.messages, s.counts.Read(); len(s.rows) == 0 {
		return end.encode()
	}
	end.messages++
	binary.BigEndian.PutUint64(s.rows[1:], uint64(end.examined))
	w := wire.Writer{B: []byte{kindPair}}
	w.Bytes(s.rows)
	w.Bytes(end.encode())
	return w.B
}

func (s *sender) notice(e *sqlerr.Error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.noticed++; s.noticed <= maxNotices {
		s.notices = append(s.notices, e)
	}
}

func (s *sender) sendNotices() error {
	s.mu.Lock()
	notices := s.notices
	s.notices = nil
	s.mu.Unlock()
	for _, e := range notices {
		w := wire.Writer{B: []byte{kindNotice}}
		writeError(&w, e)
		if err := s.pipe.Send(w.B); err != nil {
			return err
		}
	}
	return nil
}
