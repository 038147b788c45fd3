package route

import (
	"context"
	"errors"
	"fmt"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
)

// Method describes a call that runs at the leader of a group.
type Method struct {
	Name string
	// Repeatable means that running the call twice, even after a delay, does no harm.
	Repeatable bool
	// Reads means that the call only reads, so a replica.Witness may confirm the leader.
	Reads bool
	// Errors lists the errors that the handler may return. Default: Errors().
	Errors func() wire.Errors
}

func (m *Method) errors() wire.Errors {
	if m.Errors == nil {
		return Errors()
	}
	return m.Errors()
}

// Handler serves a Method at the leader of a group. It reads its arguments from request, must check
// request.Done before it acts, and appends its results to response.
type Handler func(ctx context.Context, g *replica.Group, request *wire.Reader, response *wire.Writer) error

// Handle serves a method for the groups that this node leads, until remove is called.
func (r *Router) Handle(m Method, h Handler) (remove func()) {
	serve := func(ctx context.Context, message []byte) ([]byte, error) {
		request := wire.NewReader(message)
		id, witness := ReadTarget(request)
		if m.Reads {
			ctx = replica.WithWitness(ctx, id, witness)
		}
		var response wire.Writer
		err := replica.ErrNotLeader
		if g := r.opts.Host.Group(id); g != nil && (g.Serving() != 0 || g.Leader() == g.Replica()) {
			err = h(ctx, g, request, &response)
		}
		if m.Repeatable && r.opts.Host.AwaitRelief(err) {
			err = replica.ErrNotLeader
		}
		if err != nil {
			return nil, m.errors().Encode(err)
		}
		return response.B, nil
	}
	removeSingle, removeBundle := r.opts.Mux.Handle(m.Name, serve), r.opts.Mux.Handle(m.Name+BundleSuffix, serveBundle(serve))
	r.handlers.Store(m.Name, wire.Handler(serve))
	return func() {
		r.handlers.Delete(m.Name)
		removeSingle()
		removeBundle()
	}
}

// WriteTarget appends the group's id and, if this node has a replica of it, that replica's witness.
func (g *Group) WriteTarget(w *wire.Writer) {
	var witness replica.Witness
	if local := g.router.opts.Host.Group(g.id); local != nil {
		witness = local.Witness()
	}
	w.Uint(uint64(g.id))
	w.Uint(witness.Replica)
	w.Uint(witness.Term)
}

// ReadTarget reads what WriteTarget wrote.
func ReadTarget(r *wire.Reader) (schema.GroupID, replica.Witness) {
	return ReadGroupID(r), replica.Witness{Replica: r.Uint(), Term: r.Uint()}
}

// Call runs a method at the leader, which may be this node. write appends the arguments and read
// takes the results; either may be nil.
func (g *Group) Call(ctx context.Context, m Method, write func(*wire.Writer), read func(*wire.Reader)) error {
	var backoff Backoff
	unknown := false
	for {
		response, err := g.attempt(ctx, &m, write)
		if err == nil {
			r := wire.NewReader(response)
			if read != nil {
				read(r)
			}
			if err := r.Err(); err != nil {
				return fmt.Errorf("%w: %s in group %d: %w", replica.ErrUnknown, m.Name, g.id, err)
			}
			return nil
		}
		lost := errors.Is(err, wire.ErrBroken) || errors.Is(err, replica.ErrUnknown)
		if !lost && !Misrouted(err) {
			return err
		}
		unknown = unknown || lost && !m.Reads
		if ctx.Err() == nil {
			g.Refresh(ctx)
		}
		if (m.Repeatable || !lost) && g.router.opts.Network != nil && backoff.Wait(ctx) {
			continue
		}
		// Keep only the text: that another node has closed, say, must not look as if this one had.
		switch {
		case unknown && ctx.Err() != nil:
			return fmt.Errorf("%w: %w", replica.ErrUnknown, context.Cause(ctx))
		case unknown:
			return fmt.Errorf("%w: group %d: %s", replica.ErrUnknown, g.id, err.Error())
		case ctx.Err() != nil:
			return context.Cause(ctx)
		}
		return fmt.Errorf("%w: group %d cannot be reached: %s", replica.ErrNotLeader, g.id, err.Error())
	}
}

// attempt sends a call to the node that is believed to lead.
func (g *Group) attempt(ctx context.Context, m *Method, write func(*wire.Writer)) ([]byte, error) {
	node, err := g.Leader(ctx)
	if err != nil {
		return nil, err
	}
	request := wire.Writer{B: make([]byte, 0, 128)}
	g.WriteTarget(&request)
	if write != nil {
		write(&request)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer g.Watch(ctx, node, cancel)()
	response, err := g.send(ctx, node, m.Name, request.B)
	if err != nil {
		return nil, m.errors().Decode(err)
	}
	return response, nil
}

// Moved reports whether an operation on the Local replica should be tried again at the leader,
// because it failed without effect when this node lost the leadership.
func (g *Group) Moved(err error) bool {
	return err != nil && g.router.opts.Network != nil && Misrouted(err) &&
		!errors.Is(err, replica.ErrUnknown) && !errors.Is(err, replica.ErrClosed)
}

// repeat is Moved for an operation that may also be repeated after an unknown outcome.
func (g *Group) repeat(ctx context.Context, err error) bool {
	return g.Moved(err) || g.router.opts.Network != nil && errors.Is(err, replica.ErrUnknown) && ctx.Err() == nil
}
