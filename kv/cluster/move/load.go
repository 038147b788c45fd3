package move

import (
	"context"
	"runtime"
	"time"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/meta/schema"
)

// This file measures how busy the nodes' cores are.

const (
	methodLoad = "move.load"
	// A node sheds busy tables from fullLoad on. Two nodes' tables are gathered on one only below
	// gatherLoad, so that it does not have to shed them again.
	fullLoad, gatherLoad = 0.8, 0.7
	// usefulCores is how many of a node's cores count. A group applies its commits on one core, so further
	// cores do not help tables that share a group.
	usefulCores = 8
)

// serveLoad answers with the process's processor time so far, divided by its cores.
func (m *Mover) serveLoad(context.Context, []byte) ([]byte, error) {
	var w wire.Writer
	w.Int(int64(m.opts.ProcessorTime()) / int64(min(runtime.GOMAXPROCS(0), usefulCores)))
	return w.B, nil
}

// askLoad calls serveLoad on a node.
func (m *Mover) askLoad(ctx context.Context, node schema.NodeID) (time.Duration, error) {
	response, err := m.opts.Router.Network().Call(ctx, node, methodLoad, nil)
	if err != nil {
		return 0, err
	}
	r := wire.NewReader(response)
	return time.Duration(r.Int()), r.Done()
}

// load returns the lowest and the highest share of its cores that a node has used between two surveys.
// A node counts as full while that is unknown.
func (l surveys) load(node schema.NodeID) (least, most float64) {
	least = 1
	for i, s := range l {
		busy, isKnown := s.busy[node]
		if !isKnown || len(l) == 1 {
			return 1, 1
		}
		if i > 0 {
			share := float64(busy-l[i-1].busy[node]) / float64(s.at.Sub(l[i-1].at))
			least, most = min(least, share), max(most, share)
		}
	}
	return least, most
}
