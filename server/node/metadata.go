package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/etcd/etcdserver"
	"github.com/dejaq/fasti/meta/tick"
	"github.com/dejaq/fasti/server/config"
)

// openMetadata opens the metadata store, as a member or as a client, and records this boot in it.
func (n *Node) openMetadata(ctx context.Context, raft *raftlog.Store) (err error) {
	c, name, members := &n.opts.Config, nodeName(n.self.Node), n.self.KnownMembers()
	// A node that knows other members can do without a copy of its own.
	if !slices.ContainsFunc(members, func(m etcd.Member) bool { return m.Name != name }) {
		if err := n.dir.CheckMetadata(raft, n.data); err != nil {
			return err
		}
	}
	options := etcd.Options{
		Program: etcdserver.Program{}, Dir: n.dir.Sub("etcd"), NodeName: name,
		Logger: n.log.With(slog.String("component", "etcd")), NoSync: c.Memory, OnFatal: n.opts.OnFatal, Park: n.parks(),
	}
	if members != nil {
		options.Peer = n.metaPeer()
		n.log.Info("waiting for a majority of the nodes that store the metadata", slog.Any("addresses", options.Peer.Seeds))
	}
	if n.meta, err = etcd.Open(ctx, options); err != nil {
		return fmt.Errorf("open metadata: %w", err)
	}
	n.onClose(func(context.Context) error { return n.meta.Close() })

	boot := cluster.Options{
		Node: n.self.Node, Groups: c.Groups,
		Info: cluster.Node{
			Name: name, Version: Version, HoldsLevel: c.HoldLevel, SQL: address(n.sql), RPC: n.advertised(),
			Zone: c.Zone, Data: c.HasRole(config.RoleData), Meta: c.HasRole(config.RoleMeta), Ephemeral: n.isEphemeral(),
		},
	}
	err = n.awaitMetadata(ctx, func(ctx context.Context) (err error) {
		n.cluster, err = cluster.Open(ctx, n.meta, boot)
		return err
	})
	if errors.Is(err, cluster.ErrNodeDead) {
		return n.leaveCluster()
	} else if err != nil {
		return fmt.Errorf("open cluster metadata: %w", err)
	}
	n.onClose(func(context.Context) error { return n.cluster.Close() })
	n.logHold()
	if n.isEphemeral() {
		n.onClose(n.retireSelf)
	}
	return nil
}

// awaitMetadata runs a step of the node's start, and repeats it for as long as the metadata store is
// too slow for it. Exiting would not help on an overloaded machine, where the next start would have to
// replay the logs again. The step must leave nothing behind when it fails.
func (n *Node) awaitMetadata(ctx context.Context, step func(context.Context) error) error {
	var failure repeatedFailure
	for {
		err := step(ctx)
		isSlow := errors.Is(err, etcd.ErrUnavailable) || errors.Is(err, etcd.ErrUncertain) || errors.Is(err, context.DeadlineExceeded)
		if !isSlow || errors.Is(err, etcd.ErrNoSpace) || n.opts.inspect != nil { // a command such as fasti check reports the failure
			return err
		}
		if failure.isNew(ctx, err) {
			n.log.Warn("waiting for the metadata store", slog.Any("error", err))
		}
		if tick.Sleep(ctx, retryPause) != nil {
			return errors.Join(context.Cause(ctx), err)
		}
	}
}

// leaveCluster records that the node is dead, so that later starts are refused without asking the
// cluster. It returns the error that says so.
func (n *Node) leaveCluster() error {
	return errors.Join(leftError(n.self.Node), n.self.Update(n.dir, func() { n.self.Left = true }))
}

// metaPeer says how this node shares the metadata store.
func (n *Node) metaPeer() *etcd.Peer {
	cert := n.dir.Sub(certFile)
	p := &etcd.Peer{
		Address: n.advertised(), Handler: &n.metaHandler, CA: cert, Cert: cert, Key: n.dir.Sub(keyFile), ServerName: n.self.Secrets().ServerName(),
		Dial:      n.port.DialMeta,
		OnMembers: n.rememberMembers,
	}
	for _, m := range n.self.KnownMembers() {
		p.Seeds = append(p.Seeds, m.Address)
	}
	// --join helps a node that was down while all members were exchanged.
	for _, address := range n.opts.Config.Join {
		if !slices.Contains(p.Seeds, address) {
			p.Seeds = append(p.Seeds, address)
		}
	}
	return p
}

// rememberMembers stores the members of the metadata store, where the next start looks for them.
func (n *Node) rememberMembers(members []etcd.Member) {
	if err := n.self.Update(n.dir, func() { n.self.Members, n.self.HasStores = members, true }); err != nil {
		n.log.Warn("failed to store the addresses of the metadata members", slog.Any("error", err))
	}
}

// share opens the metadata store to other nodes. It must have succeeded before a second node is
// admitted, and does nothing from then on.
func (n *Node) share(ctx context.Context) error {
	// This is stored first, because a store that has other members must never start as if alone.
	if n.self.KnownMembers() == nil {
		self := []etcd.Member{{Name: nodeName(n.self.Node), Address: n.advertised()}}
		if err := n.self.Update(n.dir, func() { n.self.Members = self }); err != nil {
			return err
		}
	}
	return n.meta.Share(ctx, *n.metaPeer())
}
