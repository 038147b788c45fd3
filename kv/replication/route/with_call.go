package route

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
)

// A delegated query needs a call to its site, and a timestamp. If either end of that call is the
// manager, the timestamp needs no messages of its own. The call is then wrapped in one of these methods,
// whose request begins with the wrapped method and its request, and whose response with the wrapped one.
const (
	// methodCallWithStamp goes to the manager. It adds the arguments and the results of methodStamp.
	methodCallWithStamp = "oracle.call-with-stamp"
	// methodCallWithWitness comes from the manager. Its response adds a witness of the system group.
	methodCallWithWitness = "oracle.call-with-witness"
)

// NowWithCall takes a timestamp like Now, and calls a node within the same round trip. The handler
// must be an exchange that returns one message, and callCtx bounds the call alone. response is nil if the
// call has failed, which is no error.
func (o *Oracle) NowWithCall(ctx, callCtx context.Context, node schema.NodeID, method string, request []byte) (ts schema.Timestamp, rev int64, response []byte, err error) {
	network, system := o.group.router.network, o.group.Local()
	wrap := func() *wire.Writer {
		w := &wire.Writer{B: make([]byte, 0, 64+len(request))}
		w.String(method)
		w.Bytes(request)
		return w
	}
	switch {
	case system != nil && formsMajority(system, node):
		oracle := o.On(system)
		oracle.AdvanceMeta(o.seen())
		ts, rev, err = oracle.NowWith(ctx, 1, func() replica.Witness {
			reply, err := network.Call(callCtx, node, methodCallWithWitness, wrap().B)
			r := wire.NewReader(reply)
			wrapped, witnesses := r.Bytes(), readWitnesses(r, 1)
			if err != nil || r.Done() != nil {
				return replica.Witness{}
			}
			response = wrapped
			return witnesses[0]
		})
		if !o.group.Moved(err) {
			return ts, rev, response, err
		}
	case system == nil && o.group.known().node == node:
		w := wrap()
		o.group.WriteTarget(w)
		w.Len(1)
		w.Uint(uint64(o.seen()))
		reply, err := network.Call(callCtx, node, methodCallWithStamp, w.B)
		r := wire.NewReader(reply)
		if response = r.Bytes(); err != nil || r.Err() != nil {
			response = nil
		} else if ts, rev = ReadTimestamp(r), r.Int(); r.Done() == nil {
			return ts, rev, response, nil
		}
	default:
		if stream, err := network.Stream(wire.Brief(callCtx), node, method, request); err == nil {
			defer stream.Close()
			// The oracle answers while the node works.
			if ts, rev, err = o.Now(ctx, 1); err != nil {
				return 0, 0, nil, err
			}
			return ts, rev, onlyMessage(stream), nil
		}
	}
	// The manager has changed, or the node cannot be reached.
	ts, rev, err = o.Now(ctx, 1)
	return ts, rev, response, err
}

// formsMajority reports whether the leader of a group needs no other witness than a node.
func formsMajority(g *replica.Group, node schema.NodeID) bool {
	voters := g.Voters()
	return len(voters) <= 3 && slices.ContainsFunc(voters, func(id uint64) bool { return schema.ReplicaNode(id) == node })
}

// onlyMessage returns the message of a stream that has exactly one, and otherwise nil.
func onlyMessage(stream wire.Stream) []byte {
	message, err := stream.Recv()
	if err != nil {
		return nil
	}
	if _, err := stream.Recv(); !errors.Is(err, io.EOF) {
		return nil
	}
	return message
}

// serveWrapped runs the call at the beginning of a request, and returns the rest of the request and the
// beginning of the response.
func (o *Oracle) serveWrapped(ctx context.Context, request []byte) (*wire.Reader, *wire.Writer, error) {
	in := wire.NewReader(request)
	method, wrapped := in.String(), in.Bytes()
	if err := in.Err(); err != nil {
		return nil, nil, err
	}
	ctx, hangUp := context.WithCancel(ctx)
	defer hangUp()
	response, err := o.group.router.opts.Mux.Serve(ctx, method, wrapped, nil, hangUp)
	out := &wire.Writer{B: make([]byte, 0, 32+len(response))}
	out.Bytes(response)
	return in, out, err
}

func (o *Oracle) serveCallWithWitness(ctx context.Context, request []byte) ([]byte, error) {
	in, out, err := o.serveWrapped(ctx, request)
	if err != nil {
		return nil, err
	}
	o.writeWitnesses(out, []schema.GroupID{schema.SystemGroup})
	return out.B, in.Done()
}

func (o *Oracle) serveCallWithStamp(ctx context.Context, request []byte) ([]byte, error) {
	in, out, err := o.serveWrapped(ctx, request)
	if err != nil {
		return nil, err
	}
	// A response without a timestamp makes the caller ask for one in the usual way.
	withoutStamp := out.B
	id, witness := ReadTarget(in)
	if system := o.group.Local(); system == nil || o.serve(replica.WithWitness(ctx, id, witness), system, in, out) != nil {
		return withoutStamp, nil
	}
	return out.B, nil
}
