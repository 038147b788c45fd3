package feed

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/meta/cluster"
)

const (
	methodUsage = "feed.usage"
	// usageTimeout is how long Service.Usage waits for a node.
	usageTimeout = time.Second
)

// Usage says how many bytes of records a slot keeps on a node, and how many it may keep there.
type Usage struct{ Bytes, Limit int64 }

// Share returns the part of the limit that is used. The slot is lost beyond 1.
func (u Usage) Share() float64 { return float64(u.Bytes) / float64(max(u.Limit, 1)) }

// IsAtRisk reports whether operators should be warned.
func (u Usage) IsAtRisk() bool { return u.Bytes > u.Limit/2 }

// State describes a slot to operators.
func (s *Slot) State(u Usage) string {
	switch {
	case s.LostBecause != "":
		return "lost"
	case u.IsAtRisk():
		return "at risk"
	case s.IsActive():
		return "active"
	}
	return "inactive"
}

// LocalUsage returns a slot's usage of this node.
func (s *Service) LocalUsage(slot Slot) Usage {
	u := Usage{Limit: s.opts.Limit()}
	if slot.LostBecause != "" {
		return u
	}
	for _, g := range s.opts.Host.Groups() {
		size, _ := g.Feed().Bytes(slot.Position) // the store reports corruption by itself
		u.Bytes += size
	}
	return u
}

// Usage returns a slot's usage of the node on which it is closest to the limit, among those that answer.
func (s *Service) Usage(ctx context.Context, slot Slot) Usage {
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	var request wire.Writer
	request.Uint(uint64(slot.Position))
	nodes := s.opts.Cluster.View().Nodes()
	usages := make([]Usage, 1+len(nodes))
	usages[0] = s.LocalUsage(slot)
	var calls sync.WaitGroup
	for i, n := range nodes {
		if n.ID == s.opts.Router.Self() || !n.Data || n.Down || n.State == cluster.NodeDead || slot.LostBecause != "" {
			continue
		}
		calls.Go(func() {
			response, err := s.opts.Router.Network().Call(ctx, n.ID, methodUsage, request.B)
			in := wire.NewReader(response)
			if u := (Usage{in.Int(), in.Int()}); err == nil && in.Done() == nil {
				usages[1+i] = u
			}
		})
	}
	calls.Wait()
	return slices.MaxFunc(usages, func(a, b Usage) int { return cmp.Compare(a.Share(), b.Share()) })
}

func (s *Service) serveUsage(_ context.Context, request []byte) ([]byte, error) {
	in, out := wire.NewReader(request), wire.Writer{}
	u := s.LocalUsage(Slot{Position: route.ReadTimestamp(in)})
	out.Int(u.Bytes)
	out.Int(u.Limit)
	return out.B, in.Done()
}
