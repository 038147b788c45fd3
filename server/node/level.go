package node

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/dejaq/fasti/meta/cluster"
)

// This file has the two steps of an upgrade that cannot be undone, both of which --hold-level prevents.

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

// raiseLevel raises the cluster's level if all nodes allow it. Only the manager may call it.
func (n *Node) raiseLevel(ctx context.Context) error {
	before := n.cluster.View().Level()
	err := n.cluster.RaiseLevel(ctx)
	if level := n.cluster.View().Level(); level > before {
		n.log.Info("raised the cluster's level; earlier releases can no longer run in it", slog.Uint64("cluster_level", uint64(level)))
	}
	return err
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
