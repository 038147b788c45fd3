package sequence

import (
	"cmp"
	"context"
	"errors"
	"math"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Connection is what the sequence functions need from a client's session.
type Connection interface {
	// View returns the catalog as the current transaction sees it.
	View() *catalog.View
	// Role returns the current role.
	Role() (schema.ObjectID, error)
	// ReadOnly reports whether the current transaction is read-only.
	ReadOnly() bool
	// Lock waits for a transaction that is altering a sequence, and blocks further ones until the current transaction ends.
	Lock(ctx context.Context, id schema.ObjectID) error
	// Rely is txn.Reliance.Rely for the running statement.
	Rely(replica.GroupTerm) bool
	// BeginLastingEffect precedes a change that no rollback undoes.
	BeginLastingEffect() error
	// CheckRecall precedes currval and lastval. It fails if they could return the value of a later row.
	CheckRecall() error
}

// Session implements the sequence functions for one client. One goroutine uses it at a time.
type Session struct {
	service *Service
	conn    Connection
	// role, if not 0, is checked instead of the connection's current role.
	role schema.ObjectID
	// IsWorker is set for a session that runs the statements of others, and keeps nothing between them.
	IsWorker bool
	*sessionValues
}

// sessionValues is what a client has taken from sequences.
type sessionValues struct {
	current map[schema.ObjectID]int64 // currval
	last    schema.ObjectID           // the sequence of lastval, or 0
	cached  map[schema.ObjectID]*cache
	first   attempt
	// spent has the values that a worker's statement has got from the manager. handed has those that a worker has
	// left to this session's statement.
	spent  []takenRun
	handed attempt
}

var _ op.Sequences = (*Session)(nil)

// cache has the values that a session took ahead because of the option CACHE. As in PostgreSQL,
// another session's setval does not affect them. Any change of the descriptor discards them.
type cache struct {
	version uint32
	epoch   uint32
	values  run
}

// NewSession returns the state of a session that has not used a sequence yet.
func (s *Service) NewSession(conn Connection) *Session {
	return &Session{service: s, conn: conn, sessionValues: &sessionValues{}}
}

// As returns the same client's session with the privileges of another role.
func (s *Session) As(role schema.ObjectID) *Session {
	other := *s
	other.role = role
	return &other
}

// Discard forgets currval, lastval and cached values, for DISCARD SEQUENCES.
func (s *Session) Discard() { s.current, s.last, s.cached, s.spent = nil, 0, nil, s.spent[:0] }

func (s *Session) lookup(id uint32) (*schema.Object, error) {
	view := s.conn.View()
	o := view.ObjectByID(schema.ObjectID(id))
	if t := view.TableByID(schema.TableID(id)); t != nil {
		return nil, sqlerr.New(sqlerr.WrongObjectType, "\"%s\" is not a sequence", t.Name)
	}
	if o != nil && o.Kind == schema.ViewObject {
		return nil, sqlerr.New(sqlerr.WrongObjectType, "\"%s\" is not a sequence", o.Name)
	}
	if o == nil || o.Kind != schema.SequenceObject {
		return nil, sqlerr.New(sqlerr.UndefinedTable, "could not open relation with OID %d", id)
	}
	return o, nil
}

// lookupAllowed is lookup for a function that needs a privilege. The sequences of identity columns
// have been checked by the planner or by Find, if a call names them.
func (s *Session) lookupAllowed(id uint32, function string) (*schema.Object, error) {
	o, err := s.lookup(id)
	if err == nil && !o.Sequence.Identity {
		err = s.checkPrivilege(o, function)
	}
	return o, err
}

// lookupWritable is lookupAllowed for a function that changes the sequence. A read-only transaction
// may change only temporary ones.
func (s *Session) lookupWritable(ctx context.Context, id uint32, function string) (*schema.Object, error) {
	o, err := s.lookupAllowed(id, function)
	if err != nil || schema.TemporaryNamespace(o.Namespace) {
		return o, err
	}
	if s.conn.ReadOnly() {
		return nil, sqlerr.New(sqlerr.ReadOnlySQLTransaction, "cannot execute %s() in a read-only transaction", function)
	}
	if err := s.conn.Lock(ctx, o.ID); err != nil {
		return nil, err
	}
	return s.lookup(id) // it may have been altered during the wait
}

// Find checks a call whose sequence is not known until the statement runs.
func (s *Session) Find(id uint32, function string) error {
	o, err := s.lookup(id)
	if err != nil {
		return err
	}
	return s.checkPrivilege(o, function)
}

func (s *Session) checkPrivilege(o *schema.Object, function string) error {
	role, err := s.conn.Role()
	if err != nil {
		return err
	}
	return privilege.Check(s.conn.View(), cmp.Or(s.role, role), []*privilege.Access{privilege.SequenceCall(function, o)})
}

// Next is nextval for n rows.
func (s *Session) Next(ctx context.Context, id uint32, n int, give func(i int, v int64)) error {
	o, err := s.lookupWritable(ctx, id, "nextval")
	if err != nil {
		return err
	}
	for i := 0; i < n; {
		values, err := s.take(ctx, o, int64(n-i))
		if err != nil {
			return err
		}
		for k := range values.count {
			give(i, values.first+k*values.step)
			i++
		}
		s.record(o.ID, values)
		s.setCurrent(o.ID, values.last())
		s.last = o.ID
	}
	return nil
}

// take returns at least one and at most n values.
func (s *Session) take(ctx context.Context, o *schema.Object, n int64) (run, error) {
	if values := s.first.reuse(o, n); values.count > 0 {
		return values, nil
	}
	if values := s.handed.reuse(o, n); values.count > 0 {
		delete(s.cached, o.ID) // those values are lower
		return values, nil
	}
	if c := s.cached[o.ID]; c != nil {
		if c.values.count > 0 && c.version == o.Version && c.epoch == o.Sequence.Epoch {
			return c.values.take(n), nil
		}
		delete(s.cached, o.ID)
	}
	// CACHE saves calls at the price of gaps. The manager's own sessions have no call to save.
	want := n
	if !s.service.isLocal() && !s.IsWorker {
		want = max(n, o.Sequence.Cache)
	}
	a, err := s.call(ctx, request{op: opNext, object: o, count: want})
	if err != nil {
		return run{}, err
	}
	values := a.values.take(n)
	if s.IsWorker && len(s.spent) < maxRecorded {
		s.spent = append(s.spent, takenRun{sequence: o.ID, values: values})
	}
	if a.values.count > 0 {
		if s.cached == nil {
			s.cached = map[schema.ObjectID]*cache{}
		}
		s.cached[o.ID] = &cache{o.Version, o.Sequence.Epoch, a.values}
	}
	return values, nil
}

func (s *Session) call(ctx context.Context, r request) (answer, error) {
	if r.op == opSet {
		if err := s.conn.BeginLastingEffect(); err != nil {
			return answer{}, err
		}
	}
	a, err := s.service.callRelying(ctx, r, s.conn)
	if errors.Is(err, catalog.ErrNoObject) {
		err = sqlerr.New(sqlerr.UndefinedTable, "relation \"%s\" does not exist", r.object.Name)
	}
	return a, err
}

func (s *Session) setCurrent(id schema.ObjectID, v int64) {
	if s.current == nil {
		s.current = map[schema.ObjectID]int64{}
	}
	s.current[id] = v
}

// Current is currval.
func (s *Session) Current(id uint32) (int64, error) {
	o, err := s.lookupAllowed(id, "currval")
	if err = cmp.Or(err, s.conn.CheckRecall()); err != nil {
		return 0, err
	}
	v, ok := s.current[o.ID]
	if !ok {
		return 0, undefined("currval of sequence \"" + o.Name + "\"")
	}
	return v, nil
}

// Last is lastval.
func (s *Session) Last() (int64, error) {
	if v, ok := s.current[s.last]; ok && s.conn.View().ObjectByID(s.last) != nil {
		return v, s.conn.CheckRecall()
	}
	return 0, undefined("lastval")
}

// undefined returns the error for a value that the session lacks.
func undefined(what string) error {
	return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "%s is not yet defined in this session", what)
}

// Export appends currval and lastval, which travel with a forwarded statement and with its reply.
func (s *Session) Export(w *wire.Writer) {
	w.Uint(uint64(s.last))
	w.Len(len(s.current))
	for id, v := range s.current {
		w.Uint(uint64(id))
		w.Int(v)
	}
}

// Import adopts the values that Export has written, as if this session had taken them.
func (s *Session) Import(r *wire.Reader) {
	s.last = cmp.Or(schema.ObjectID(r.Uint()), s.last)
	for range r.Len() {
		id, v := schema.ObjectID(r.Uint()), r.Int()
		if v != s.current[id] {
			delete(s.cached, id) // those values are lower
		}
		s.setCurrent(id, v)
	}
}

// State returns the columns last_value and is_called of a sequence.
func (s *Session) State(ctx context.Context, id uint32) (last int64, called bool, err error) {
	o, err := s.lookup(id)
	if err != nil {
		return 0, false, err
	}
	a, err := s.call(ctx, request{op: opPosition, object: o})
	return a.position.Last, a.position.Used, err
}

// Set is setval. v is the last value, or the next one if called is false. It changes currval but
// not the sequence that lastval refers to.
func (s *Session) Set(ctx context.Context, id uint32, v int64, called bool) error {
	o, err := s.lookupWritable(ctx, id, "setval")
	if err != nil {
		return err
	}
	return s.Restore(ctx, o, v, called)
}

// Restore is Set without a check of privileges. A restore may be replacing the role that runs it.
func (s *Session) Restore(ctx context.Context, o *schema.Object, v int64, called bool) error {
	if q := o.Sequence; v < q.Min || v > q.Max {
		return sqlerr.New(sqlerr.NumericValueOutOfRange, "setval: value %d is out of bounds for sequence \"%s\" (%d..%d)", v, o.Name, q.Min, q.Max)
	}
	delete(s.cached, o.ID)
	s.EndStatement()
	_, err := s.call(ctx, request{op: opSet, object: o, to: catalog.Counter{Last: v, Used: called}})
	if err == nil && called {
		s.setCurrent(o.ID, v)
	}
	return err
}

// CatchUp moves a sequence that does not cycle forward to a position, unless it is there already. It takes the values
// in between, because setval could move the sequence back over those that other sessions take meanwhile.
func (s *Session) CatchUp(ctx context.Context, o *schema.Object, to catalog.Counter) (hasMoved bool, err error) {
	delete(s.cached, o.ID)
	for ; ; hasMoved = true {
		a, err := s.service.call(ctx, request{op: opPosition, object: o})
		if err != nil {
			return hasMoved, err
		}
		count := valuesBetween(a.position, to, o.Sequence.Increment)
		if count == 0 {
			return hasMoved, nil
		}
		if _, err := s.service.call(ctx, request{op: opNext, object: o, count: count}); err != nil {
			return hasMoved, err
		}
	}
}

// valuesBetween returns how many of a sequence's values after one position are used up at another, at most math.MaxInt64.
func valuesBetween(from, to catalog.Counter, increment int64) int64 {
	// The differences are unsigned, because they may not fit into an int64.
	low, high, step := from.Last, to.Last, uint64(increment)
	if increment < 0 {
		low, high, step = high, low, -step
	}
	if low > high || low == high && !to.Used {
		return 0
	}
	distance := uint64(high) - uint64(low)
	if !to.Used {
		distance--
	}
	count := int64(min(distance/step, math.MaxInt64-1))
	if !from.Used {
		count++
	}
	return count
}
