package node

import (
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/tick"
)

// This file has the steps of an upgrade that cannot be undone, all of which --hold-level prevents.

// upgradeDirectory gives the data directory the current format, which earlier releases refuse.
func (n *Node) upgradeDirectory() error {
	if n.opts.Config.HoldLevel && n.dir.NeedsUpgrade() {
		return fmt.Errorf("data directory %s needs a new format, so this upgrade cannot be rolled back; take a backup, and start without --hold-level", n.dir.Path())
	}
	if err := n.dir.Upgrade(); err != nil {
		return fmt.Errorf("upgrade data directory %s: %w", n.dir.Path(), err)
	}
	return nil
}

// liftLevel returns when the cluster is at cluster.MinLevel or above. No replica or coordinator may start before.
func (n *Node) liftLevel(ctx context.Context) error {
	before := n.cluster.View().Level()
	// A coordinator's key outlasts its process, but its lease does not, so a lost node delays this for one lease.
	isRunning := func(id schema.NodeID) bool {
		v := n.registry.View()
		c, ok := v.Coordinator(id)
		return ok && !v.Lapsed(c)
	}
	var others, logged []schema.NodeID
	for n.cluster.View().Level() < cluster.MinLevel {
		err := n.awaitMetadata(ctx, func(ctx context.Context) (err error) {
			others, err = n.cluster.Lift(ctx, isRunning)
			return err
		})
		if err != nil {
			return fmt.Errorf("raise the cluster's level: %w", err)
		}
		if len(others) == 0 {
			n.logRise(before)
			break
		}
		if !slices.Equal(others, logged) {
			n.log.Warn("waiting for the nodes of an earlier release to stop, because this release cannot run beside them; restart them with this one",
				slog.Any("nodes", others), slog.Uint64("cluster_level", uint64(before)), slog.Int("needed_level", cluster.MinLevel))
			logged = others
		}
		if tick.Sleep(ctx, followEvery) != nil {
			return context.Cause(ctx)
		}
	}
	return nil
}

func (n *Node) isOutdated(id schema.NodeID) bool { return n.cluster.View().IsOutdated(id) }

// isShunned reports whether a node's replicas must be ignored.
func (n *Node) isShunned(id schema.NodeID) bool { return n.registry.Banned(id) || n.isOutdated(id) }

// fenceOutdated declares the coordinators of outdated nodes dead, so that nothing waits for them.
func (n *Node) fenceOutdated(ctx context.Context) error {
	for _, c := range n.registry.View().Coordinators() {
		if !n.isOutdated(c.Node) {
			continue
		}
		// The node may have just started this release, and its record precedes its coordinator.
		view, err := n.cluster.WaitRev(ctx, c.CreateRev())
		if err == nil && view.IsOutdated(c.Node) {
			_, err = n.registry.Expire(ctx, c)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// raiseLevel raises the cluster's level if all nodes allow it. Only the manager may call it.
func (n *Node) raiseLevel(ctx context.Context) error {
	before := n.cluster.View().Level()
	err := n.cluster.RaiseLevel(ctx)
	n.logRise(before)
	return err
}

func (n *Node) logRise(before uint32) {
	if level := n.cluster.View().Level(); level > before {
		n.log.Info("raised the cluster's level; earlier releases can no longer run in it", slog.Uint64("cluster_level", uint64(level)))
	}
}

// logHold tells the operator whether --hold-level has the effect that it is meant to have.
func (n *Node) logHold() {
	level := n.cluster.View().Level()
	attribute := slog.Uint64("cluster_level", uint64(level))
	switch {
	case !n.opts.Config.HoldLevel:
	case level > cluster.PreviousLevel:
		n.log.Warn("--hold-level comes too late: the cluster's level has already risen, so the previous release cannot take over", attribute)
	default:
		n.log.Info("holding the cluster's level; restart without --hold-level to finish the upgrade", attribute)
	}
}
