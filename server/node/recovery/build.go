package recovery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/etcd/etcdserver"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/node/datadir"
	"github.com/dejaq/fasti/server/node/peer"
)

// revisionGap is how many metadata revisions the new cluster leaves out. The lost members may have
// used some, and the groups may know them, for example in the IDs of transactions. The gap is years
// of a busy cluster, and a small part of the 2⁴⁷ revisions that fit into a coordinator's epoch.
const revisionGap = 1 << 32

// build stages the recovered directory and repairs it.
func (p *plan) build(ctx context.Context, target *datadir.Dir) error {
	staged, err := target.Stage()
	if err != nil {
		return err
	}
	if err := errors.Join(p.fill(ctx, target, staged), staged.Close()); err != nil {
		return err
	}
	return p.RunNode(ctx, staged.Path(), func(ctx context.Context, n *Node) error {
		return (&repair{plan: p, node: n}).run(ctx)
	})
}

// fill writes the stores, the metadata and the identity of the new node.
func (p *plan) fill(ctx context.Context, target, staged *datadir.Dir) error {
	// The node gets an unused ID. The old nodes can then be forgotten, since later ones count on from it.
	node := p.lastNode + 1
	var descriptors []*cluster.Group
	var groups []replica.Refounding
	for _, g := range p.sortedGroups() {
		d := &cluster.Group{ID: g.id, Generation: 2}
		if old := p.metadata.cluster.Group(g.id); old != nil {
			d.State, d.Generation = old.State, old.Generation+1
		}
		d.Replicas = []cluster.Replica{{ID: schema.ReplicaID(d.Generation, node), Node: node}}
		descriptors = append(descriptors, d)
		groups = append(groups, replica.Refounding{
			Group: g.id, Replica: d.Replicas[0].ID, From: g.best, Outcomes: p.outcomes, Bound: p.lastTimestamp + 1,
		})
	}
	if err := cloneStore(target.Sub("data"), staged.Sub("data")); err != nil {
		return err
	}
	if err := p.writeGroups(ctx, staged, groups); err != nil {
		return err
	}
	p.say("writing the metadata")
	kvs := cluster.Refound(live.WithoutCoordinators(p.metadata.metadata.KVs), p.metadata.cluster, node, descriptors)
	options := etcd.Options{Program: etcdserver.Program{}, Dir: staged.Sub("etcd"), NodeName: fmt.Sprintf("node%d", node), Logger: p.Logger, OnFatal: p.OnFatal}
	if err := etcd.Create(ctx, options, kvs, p.lastRevision+revisionGap); err != nil {
		return err
	}
	notices, err := p.signNotices()
	if err != nil {
		return err
	}
	self := &datadir.Identity{FirstSecret: p.survivors[0].identity.DecoyKey()}
	return self.Update(staged, func() { self.Node, self.Secret, self.Notices = node, peer.NewSecret(), notices })
}

// signNotices returns a notice for each secret that an old member may have. There are two during a
// rotation.
func (p *plan) signNotices() (notices []peer.Notice, err error) {
	var signed []peer.Secret
	for _, s := range p.survivors {
		notices = append(notices, s.identity.Notices...) // of an earlier recovery
		secrets := s.identity.Secrets()
		for _, secret := range []peer.Secret{secrets.Current, secrets.Next} {
			if secret == nil || slices.ContainsFunc(signed, secret.Equal) {
				continue
			}
			notice, err := peer.NewNotice(secret)
			if err != nil {
				return nil, err
			}
			signed, notices = append(signed, secret), append(notices, notice)
		}
	}
	return notices, nil
}

func (p *plan) writeGroups(ctx context.Context, staged *datadir.Dir, groups []replica.Refounding) (err error) {
	data, err := p.openStore(staged.Sub("data"), nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, data.Close()) }()
	log, err := raftlog.OpenStore(raftlog.Options{Dir: staged.Sub("raft"), Logger: p.Logger, OnFatal: p.OnFatal})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	for _, g := range p.sortedGroups() {
		if g.best == nil || g.source == p.survivors[0] {
			continue
		}
		p.say("copying group %d from %s", g.id, g.source.path)
		if err := g.best.CopyTo(ctx, data); err != nil {
			return fmt.Errorf("copy group %d from %s: %w", g.id, g.source.path, err)
		}
	}
	p.say("applying the logs")
	return replica.Refound(ctx, log, data, groups)
}

// cloneStore copies a closed store. The files with its rows never change, so they are linked if the
// file system can do that.
func cloneStore(from, to string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	for _, e := range entries {
		src, dst := filepath.Join(from, e.Name()), filepath.Join(to, e.Name())
		immutable := filepath.Ext(src) == ".sst" || filepath.Ext(src) == ".blob"
		if e.IsDir() || immutable && os.Link(src, dst) == nil {
			continue
		}
		if err := copyFile(src, dst); err != nil {
			return err
		}
	}
	return nil
}

func copyFile(from, to string) error {
	src, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = src.Close() }()
	dst, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(dst, src)
	return errors.Join(err, dst.Close())
}
