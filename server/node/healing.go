package node

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/dejaq/fasti/kv/cluster/heal"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// newHealer returns the healer of this node's disk.
func (n *Node) newHealer() *heal.Healer {
	watcher := n.health.disk.Load()
	var scrubFile string
	if !n.opts.Config.Memory && n.opts.inspect == nil {
		scrubFile = n.dir.Sub("SCRUB")
	}
	return heal.New(heal.Options{
		Cluster: n.cluster, Host: n.host, Data: n.data, Network: n.routing.router.Network(), Mux: &n.mux,
		Room: watcher.Spare, SyncDisk: watcher.Sync, ScrubFile: scrubFile, Logger: n.log.With(slog.String("component", "heal")),
		Resign: func(ctx context.Context, heirs []schema.NodeID) {
			var names []string
			for _, id := range heirs {
				names = append(names, nodeName(id))
			}
			n.meta.Resign(ctx, names)
		},
	})
}

// hasOtherVoters implements replica.Options.HasOtherVoters. An inspection must report all damage.
func (n *Node) hasOtherVoters(id schema.GroupID) bool {
	g := n.cluster.View().Group(id)
	return n.opts.inspect == nil && g != nil &&
		slices.ContainsFunc(g.Replicas, func(r cluster.Replica) bool { return r.Voter() && r.Node != n.self.Node })
}

// explainFatal replaces the error of a node whose log lacks entries that it once acknowledged. The Raft
// library, which etcd uses too, reports that only as the text of a panic.
func (n *Node) explainFatal(err error) error {
	if !strings.Contains(err.Error(), "tocommit(") {
		return err
	}
	return fmt.Errorf("the data directory %s is an old copy: it lacks writes that node %d has acknowledged to its cluster; "+
		"start the node with its current directory, or with an empty one and --replace %[2]d", n.opts.Config.Data, n.self.Node)
}
