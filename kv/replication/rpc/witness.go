package rpc

import (
	"context"
	"math"
	"time"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	methodWitness = "raft.witness"
	// witnessTimeout is how long a frozen follower can delay a read. Afterwards the leader asks
	// all its followers through Raft.
	witnessTimeout = 150 * time.Millisecond
)

var _ replica.WitnessAsker = (*Peers)(nil)

// AskWitness implements replica.WitnessAsker. It uses only an idle direct connection, because a
// call through gRPC is no faster than Raft's heartbeat.
func (p *Peers) AskWitness(ctx context.Context, g schema.GroupID, follower uint64) (replica.Witness, bool) {
	id, ok := p.opts.NodeOf(g, follower)
	if !ok {
		return replica.Witness{}, false
	}
	r, err := p.remote(id)
	if err != nil {
		return replica.Witness{}, false
	}
	ch := r.direct.take()
	if ch == nil {
		return replica.Witness{}, false
	}
	ctx, cancel := context.WithTimeout(ctx, witnessTimeout)
	defer cancel()
	var request wire.Writer
	request.Uint(uint64(g))
	c, err := r.calls.startOn(ctx, ch, methodWitness, request.B)
	if err != nil {
		return replica.Witness{}, false
	}
	response, err := c.finish()
	in := wire.NewReader(response)
	w := replica.Witness{Replica: in.Uint(), Term: in.Uint()}
	return w, err == nil && in.Done() == nil
}

func (s *Server) serveWitness(_ context.Context, request []byte) ([]byte, error) {
	in := wire.NewReader(request)
	id := schema.GroupID(in.UintMax(math.MaxUint32))
	if err := in.Done(); err != nil {
		return nil, err
	}
	var w replica.Witness
	if a := s.raft.Load(); a != nil && a.host != nil {
		if g := a.host.Group(id); g != nil {
			w = g.Witness()
		}
	}
	var out wire.Writer
	out.Uint(w.Replica)
	out.Uint(w.Term)
	return out.B, nil
}
