package rpc

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/tick"
)

// This file sends calls through a third node while the link to their destination is cut.

const (
	// watchEvery is how long a node may leave all calls unanswered before its paths are probed.
	watchEvery = 200 * time.Millisecond
	// directHeadStart is how long the direct path is probed alone.
	directHeadStart = 300 * time.Millisecond
	// relayGrace is how much longer a preferred path may take once a relay has answered. A node that
	// was merely busy answers on all paths at about the same time.
	relayGrace = 500 * time.Millisecond
	// probeTimeout bounds one round of probes, and maxRelays the new relays that it tries.
	probeTimeout = 1500 * time.Millisecond
	maxRelays    = 2

	// keyRelay in the metadata of a Call stream asks the receiver to pass it on to the node in keyTo.
	// The value says on which connection.
	keyRelay                 = "fasti-relay"
	relayCalls, relayStreams = "calls", "streams"
)

// path is a way to reach a node. Its channels end with ctx.
type path struct {
	// via is the node that relays, 0 for the direct path.
	via    schema.NodeID
	ctx    context.Context
	cancel context.CancelFunc
}

func newPath(ctx context.Context, via schema.NodeID) *path {
	ctx, cancel := context.WithCancel(ctx)
	return &path{via, ctx, cancel}
}

// firstHop returns the connection on which a channel of a path begins, and the channel's metadata.
func (p *pool) firstHop(via schema.NodeID) (*link, []string, error) {
	r := p.remote
	if via == 0 {
		return p.conn, r.greeting(), nil
	}
	relay, err := r.p.remote(via)
	if err != nil {
		return nil, nil, err
	}
	// The greeting names the destination, so a release that cannot relay refuses the stream.
	if p == &r.streams {
		return relay.streams.conn, append(r.greeting(), keyRelay, relayStreams), nil
	}
	return relay.calls.conn, append(r.greeting(), keyRelay, relayCalls), nil
}

// watchPath keeps the calls to the node on a path that works, until Peers is closed. It sends nothing
// while the direct path answers.
func (r *remote) watchPath() {
	paths := map[schema.NodeID]*path{0: r.path.Load()}
	for {
		waited, answers := r.waiting.Load(), r.answers.Load()
		if tick.Sleep(r.p.ctx, tick.Until(watchEvery)) != nil {
			return
		}
		current := r.path.Load()
		if current.via == 0 && (!waited || r.answers.Load() != answers) {
			continue
		}
		r.waiting.Store(false)
		via, silent := r.choosePath(current.via)
		if via == current.via || via != 0 && r.answers.Load() != answers {
			continue // an answer shows that the current path is only congested
		}
		if paths[via] == nil {
			paths[via] = newPath(r.p.ctx, via)
		}
		r.path.Store(paths[via])
		if silent {
			// Otherwise its calls would hang until gRPC gives the connection up.
			current.cancel()
			delete(paths, current.via)
		}
		if via != 0 {
			r.p.opts.Logger.Info("calls to a node go through another", slog.Int("node", int(r.id)), slog.Int("relay", int(via)))
		}
	}
}

// choosePath probes paths to the node. It prefers the direct one, then the current one, and returns
// the direct one if none works. silent reports that a relay has answered and the current path hangs.
func (r *remote) choosePath(current schema.NodeID) (best schema.NodeID, silent bool) {
	var probes sync.WaitGroup
	defer probes.Wait()
	ctx, cancel := context.WithCancel(r.p.ctx)
	defer cancel()
	type result struct {
		via schema.NodeID
		ok  bool
	}
	results, pending := make(chan result, maxRelays+2), map[schema.NodeID]bool{}
	for _, via := range append(r.someRelays(), 0, current) {
		if !pending[via] {
			pending[via] = true
			probes.Go(func() {
				results <- result{via, (via == 0 || tick.Sleep(ctx, directHeadStart) == nil) && r.probe(ctx, via)}
			})
		}
	}
	end := time.NewTimer(probeTimeout)
	defer end.Stop()
	for len(pending) > 0 {
		select {
		case <-end.C:
			return best, best != 0 && pending[current]
		case x := <-results:
			switch delete(pending, x.via); {
			case !x.ok:
			case x.via == 0:
				return 0, false
			case best == 0:
				best = x.via
				end.Reset(relayGrace)
			case x.via == current:
				best = current
			}
		}
	}
	return best, false
}

// someRelays returns up to maxRelays third nodes, at random.
func (r *remote) someRelays() []schema.NodeID {
	nodes := slices.DeleteFunc(r.p.opts.Relays(), func(id schema.NodeID) bool { return id == r.id || id == r.p.opts.Self })
	rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return nodes[:min(len(nodes), maxRelays)]
}

// probe reports whether the node answers on a path. It asks for a witness, which needs only memory.
func (r *remote) probe(ctx context.Context, via schema.NodeID) bool {
	ch, err := r.calls.open(ctx, &path{via: via, ctx: ctx})
	if err != nil {
		return false
	}
	defer ch.cancel()
	var request wire.Writer
	request.String(methodWitness)
	request.Uint(uint64(schema.SystemGroup))
	if sendMessage(ch.stream, kindRequest, nil, request.B) != nil {
		return false
	}
	kind, _, err := receiveMessage(ch.stream)
	return err == nil && kind == kindResponse
}

// RelayThrough lets other nodes reach their peers through those of this node.
func (s *Server) RelayThrough(p *Peers) { s.peers.Store(p) }

// relay copies the packets of a Call stream to its destination and back, until either side ends. It
// holds one packet in each direction, and never repeats one.
func (s *Server) relay(stream grpc.ServerStream) error {
	onward, err := s.openOnward(stream.Context())
	if err != nil {
		return refuse(stream, err)
	}
	defer onward.cancel()
	s.calls.Go(func() { copyPackets(onward.stream, stream) })
	copyPackets(stream, onward.stream)
	return status.Error(codes.Unavailable, "rpc: the relayed call was ended")
}

// openOnward opens a channel to the destination of a relayed stream. It always takes the direct path,
// so relays form no loops.
func (s *Server) openOnward(ctx context.Context) (*channel, error) {
	if err := authenticate(ctx); err != nil {
		return nil, err
	}
	p := s.peers.Load()
	id, err := strconv.ParseUint(incoming(ctx, keyTo), 10, 16)
	if err != nil || p == nil || incoming(ctx, keyCluster) != p.opts.Cluster || p.opts.Address(schema.NodeID(id)) == "" {
		return nil, status.Error(codes.FailedPrecondition, "rpc: the relay does not know that node")
	}
	r, err := p.remote(schema.NodeID(id))
	if err != nil {
		return nil, err
	}
	if incoming(ctx, keyRelay) == relayStreams {
		return r.streams.open(ctx, &path{ctx: ctx})
	}
	return r.calls.open(ctx, &path{ctx: ctx})
}

func copyPackets(to, from packetStream) {
	for {
		var p packet
		if from.RecvMsg(&p) != nil || to.SendMsg(&p) != nil {
			return
		}
	}
}
