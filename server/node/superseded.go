package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/server/node/peer"
)

const (
	// supersededEvery is how often a node that misses others asks whether its cluster was recovered.
	supersededEvery = 5 * time.Second
	// maxNoticeProbes bounds the addresses that are asked at the same time.
	maxNoticeProbes = 16
)

// ErrSuperseded is passed to Options.OnStop on a node whose cluster was replaced by fasti recover.
var ErrSuperseded = errors.New("this node cannot return with its data; " +
	"to add this machine to the new cluster, start it with --join, the new token and an empty data directory")

// watchSuperseded returns the periodic job that stops the node once it finds a node that has
// recovered its cluster. Otherwise the node would wait for ever, or run on as the old cluster
// together with other old members.
func (n *Node) watchSuperseded() func(context.Context) {
	stopped := false
	return func(ctx context.Context) {
		if stopped {
			return
		}
		probes, ctx := errgroup.WithContext(ctx)
		probes.SetLimit(maxNoticeProbes)
		secret := n.self.Secrets().Current
		for _, address := range n.missedAddresses() {
			probes.Go(func() error {
				ctx, cancel := context.WithTimeout(ctx, statusTimeout)
				defer cancel()
				if peer.HasNotice(ctx, address, secret) {
					return fmt.Errorf("fasti recover has turned the node at %s into a new cluster: %w", address, ErrSuperseded)
				}
				return nil
			})
		}
		if err := probes.Wait(); err != nil {
			stopped = true
			n.opts.OnStop(err)
		}
	}
}

// missedAddresses returns the addresses at which a recovered node might run: those of the nodes that
// this one is not in contact with.
func (n *Node) missedAddresses() (addresses []string) {
	members := n.self.KnownMembers()
	if members == nil {
		return nil // it has never had company
	}
	if !n.started() || !n.meta.Reachable() {
		addresses = slices.Clone(n.opts.Config.Join)
		for _, m := range members {
			addresses = append(addresses, m.Address)
		}
	}
	if n.started() {
		for _, other := range n.cluster.View().Nodes() {
			if other.Down && other.State != cluster.NodeDead {
				addresses = append(addresses, other.RPC)
			}
		}
	}
	slices.Sort(addresses)
	return slices.DeleteFunc(slices.Compact(addresses), func(a string) bool { return a == n.advertised() })
}
