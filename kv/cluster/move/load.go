package move

import (
	"context"
	"time"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/placement"
	"github.com/dejaq/fasti/meta/schema"
)

// This file measures how busy the nodes' cores are.

const methodLoad = "move.load"

// coreTimes has the results of Options.CoreTimes.
type coreTimes struct{ used, queued time.Duration }

func (m *Mover) serveLoad(context.Context, []byte) ([]byte, error) {
	var w wire.Writer
	used, queued := m.opts.CoreTimes()
	if w.Int(int64(used)); m.opts.Cluster.View().Level() >= cluster.LevelClientLoads {
		w.Int(int64(queued))
	}
	return w.B, nil
}

// askLoad calls serveLoad on a node.
func (m *Mover) askLoad(ctx context.Context, node schema.NodeID) (times coreTimes, err error) {
	response, err := m.opts.Router.Network().Call(ctx, node, methodLoad, nil)
	if err != nil {
		return times, err
	}
	r := wire.NewReader(response)
	if times.used = time.Duration(r.Int()); r.HasMore() {
		times.queued = time.Duration(r.Int())
	}
	return times, r.Done()
}

// load returns the lowest and the highest load that a node has had between two surveys. A node counts as
// full while that is unknown.
func (l surveys) load(node schema.NodeID) (least, most placement.NodeLoad) {
	for i, s := range l {
		times, isKnown := s.cores[node]
		if !isKnown || len(l) == 1 {
			return placement.NodeLoad{Used: 1}, placement.NodeLoad{Used: 1}
		}
		if i == 0 {
			continue
		}
		before, length := l[i-1].cores[node], float64(s.at.Sub(l[i-1].at))
		now := placement.NodeLoad{Used: float64(times.used-before.used) / length, Queued: float64(times.queued-before.queued) / length}
		if i == 1 || now.Pressure() < least.Pressure() {
			least = now
		}
		most = placement.NodeLoad{Used: max(most.Used, now.Used), Queued: max(most.Queued, now.Queued)}
	}
	return least, most
}
