package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/cluster/feed"
	"github.com/dejaq/fasti/kv/cluster/rescue"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/config"
	"github.com/dejaq/fasti/server/node/datadir"
	"github.com/dejaq/fasti/server/node/recovery"
	"github.com/dejaq/fasti/server/protocol/pgwire"
)

// Recover turns the directories that are left of a cluster into a cluster of one node; see package
// recovery. It sets o.RunNode.
func Recover(ctx context.Context, o recovery.Options) error {
	o.RunNode = func(ctx context.Context, dir string, repair func(context.Context, *recovery.Node) error) error {
		c := config.Default()
		c.Data, c.SQL, c.HTTP, c.RPC = dir, "", "", ""
		n, err := Start(ctx, Options{
			Config: c, Logger: o.Logger, OnFatal: o.OnFatal, inspectInPlace: true,
			inspect: func(ctx context.Context, n *Node, c *coordinator) error {
				if err := n.runRepair(ctx, c, repair); err != nil {
					return err
				}
				return errInspected
			},
		})
		if err == nil {
			return errors.Join(errors.New("the recovered node is not alone"), n.Close(ctx))
		}
		return withoutInspected(err)
	}
	return recovery.Run(ctx, o)
}

func interruptedRecoveryError(dir *datadir.Dir) error {
	return fmt.Errorf("the recovery of data directory %s was interrupted; run fasti recover again", dir.Path())
}

// withoutInspected removes errInspected from the errors that Start has joined. The others must not
// be ignored, because they may mean that the repairs are not on the disk.
func withoutInspected(err error) error {
	joined, ok := err.(interface{ Unwrap() []error })
	switch {
	case !errors.Is(err, errInspected):
		return err
	case !ok:
		return nil
	}
	var rest []error
	for _, e := range joined.Unwrap() {
		rest = append(rest, withoutInspected(e))
	}
	return errors.Join(rest...)
}

func (n *Node) runRepair(ctx context.Context, c *coordinator, repair func(context.Context, *recovery.Node) error) error {
	sessions := pgwire.NewServer(c.engine.Open, pgwire.Options{Account: c.engine.Account, ResolveDatabase: c.engine.ResolveDatabase, Node: uint16(n.self.Node), Logger: n.log})
	defer sessions.Close(ctx)
	if err := n.feeds.Invalidate(ctx, "fasti recover may have lost changes", feed.AnySlot); err != nil {
		return err
	}
	return repair(ctx, n.forRecovery(c, sessions))
}

// recoverGroups runs fasti.recover_groups, or only its report.
func (n *Node) recoverGroups(ctx context.Context, c *coordinator, lost []schema.NodeID, dryRun bool) (string, error) {
	var out strings.Builder
	if dryRun {
		err := recovery.ReportGroups(ctx, n.forRecovery(c, c.wire), lost, &out)
		return strings.TrimSpace(out.String()), err
	}
	err := recovery.RecoverGroups(ctx, n.forRecovery(c, c.wire), lost, &out)
	// After a failure the client gets no report, and a repetition would not tell what this run has done.
	n.log.Warn("an operator has run the recovery of groups", slog.String("report", out.String()), slog.Any("error", err))
	return strings.TrimSpace(out.String()), err
}

// startRescues lets this node take part in the recovery of groups.
func (n *Node) startRescues() {
	n.rescues = rescue.New(rescue.Options{
		Cluster: n.cluster, Registry: n.registry, Host: n.host, Router: n.routing.router, Oracle: n.routing.oracle, Table: n.catalog.Stored,
	})
	n.onClose(func(context.Context) error { n.rescues.Close(); return nil })
	n.startJobs(&n.closers, periodic("group_recovery", admission.Vital, rescue.RestartEvery, n.rescues.Restart))
}

func (n *Node) forRecovery(c *coordinator, sessions *pgwire.Server) *recovery.Node {
	return &recovery.Node{
		Catalog: c.catalog, Cluster: n.cluster, Host: n.host, DB: c.db, Rollups: c.engine.Rollups, Rescues: n.rescues, Feeds: n.feeds, Derive: deriveOf,
		Connect: func(role string) (net.Conn, error) { return dialBackground(sessions, role), nil },
	}
}
