package cluster

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/google/uuid"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	clusterKey   = "/cluster"
	nodePrefix   = "/n/"
	groupPrefix  = "/g/"
	statusPrefix = "/gs/"
	shardPrefix  = "/s/"

	// maxEpoch keeps a boot epoch in the 48 bits that a transaction id has.
	maxEpoch = 1<<48 - 1
)

// Options says who this node is. The zero value makes node 1 of a cluster with 8
// groups.
type Options struct {
	// Node is the id of this node. Default 1.
	Node schema.NodeID
	// Groups is how many groups for data the first boot creates, besides the
	// system group. Default 8.
	Groups int
	// Info is what this node tells about itself: Name, Zone, Version, HoldsLevel, SQL,
	// RPC, Data, Meta. The rest is filled in.
	Info Node
	// Now is the clock. Default time.Now.
	Now func() time.Time
	// NewID makes the cluster's id at the first boot. Default: a random uuid.
	NewID func() string
	// Levels are those that this node's program supports. Default: MinLevel to MaxLevel.
	Levels Levels
}

// maxGroups bounds Options.Groups: the first boot writes all in one transaction.
const maxGroups = 100

func (o *Options) ensureDefaults() error {
	if o.Node == 0 {
		o.Node = 1
	}
	if o.Groups == 0 {
		o.Groups = firstGroups
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Levels == (Levels{}) {
		o.Levels = Levels{MinLevel, MaxLevel}
	}
	if o.NewID == nil {
		o.NewID = uuid.NewString
	}
	if o.Groups < 1 || o.Groups > maxGroups {
		return fmt.Errorf("cluster: %d groups, want 1 to %d", o.Groups, maxGroups)
	}
	return nil
}

// Cluster is this node's part in the cluster: its view of it, and as the manager
// the decisions.
type Cluster struct {
	store  *etcd.Store
	opts   Options
	mirror *etcd.Mirror[*View]
	self   Node
	// turn is a lock that a waiter can give up: creations take turns.
	turn chan struct{}
}

// Open records the boot of this node, creates the groups if this is the first boot
// ever, and returns with the view filled. It does not own the store. Only the manager
// writes more: see Lead. While the level is below MinLevel, the node must do nothing but call Lift.
func Open(ctx context.Context, store *etcd.Store, o Options) (*Cluster, error) {
	if err := o.ensureDefaults(); err != nil {
		return nil, err
	}
	m, err := etcd.NewMirror(ctx, store, etcd.Feed[*View]{
		Prefixes: []string{clusterKey, nodePrefix, groupPrefix, statusPrefix, shardPrefix, droppedPrefix, movesPrefix},
		Reset:    reset,
		Apply:    apply,
	})
	if err != nil {
		return nil, fmt.Errorf("cluster: open: %w", err)
	}
	c := &Cluster{store: store, opts: o, mirror: m, turn: make(chan struct{}, 1)}
	if err := c.boot(ctx); err != nil {
		m.Close()
		return nil, fmt.Errorf("cluster: open: %w", err)
	}
	return c, nil
}

// boot writes what has to be there before this node does anything.
func (c *Cluster) boot(ctx context.Context) error {
	return c.store.Retry(ctx, func(ctx context.Context) error {
		txn, err := c.bootTxn(ctx)
		if err != nil {
			return err
		}
		// After an unknown outcome this boots once more: the epoch of the
		// attempt before is never used, which I5 allows.
		res, err := c.store.Txn(ctx, txn)
		if err != nil {
			return err
		}
		if !res.OK {
			return etcd.ErrConflict
		}
		_, err = c.mirror.Settle(ctx, res.Rev)
		return err
	})
}

// bootTxn returns the transaction that records this boot. It also creates the cluster at its very
// first boot.
func (c *Cluster) bootTxn(ctx context.Context) (etcd.Txn, error) {
	record, founded, _, err := c.store.Get(ctx, clusterKey)
	if err != nil {
		return etcd.Txn{}, err
	}
	key := nodeKey(c.opts.Node)
	kv, exists, _, err := c.store.Get(ctx, key)
	if err != nil {
		return etcd.Txn{}, err
	}
	n := c.opts.Info
	n.ID, n.State, n.Epoch, n.Level = c.opts.Node, NodeActive, 1, c.opts.Levels.Max
	n.StartedUs = c.opts.Now().UnixMicro() - postgresEpochUs
	n.MetaMember, n.MetaVoter = !founded, !founded
	if exists {
		old, err := decodeNode(n.ID, kv.Value)
		if err != nil {
			return etcd.Txn{}, err
		}
		if old.State == NodeDead {
			return etcd.Txn{}, ErrNodeDead
		}
		n.Epoch = old.Epoch + 1
		n.State, n.StateSinceUs, n.StateWork = old.State, old.StateSinceUs, old.StateWork
		n.Down, n.Full, n.MetaMember, n.MetaVoter = old.Down, old.Full, old.MetaMember, old.MetaVoter
	}
	c.self = n
	txn := etcd.Txn{
		If:   []etcd.Cond{{Key: key, ModRev: kv.ModRev}, {Key: clusterKey, ModRev: record.ModRev}},
		Then: []etcd.Op{etcd.Put(key, appendNode(nil, &n))},
	}
	if founded {
		_, level, err := decodeCluster(record.Value)
		if err != nil {
			return etcd.Txn{}, err
		}
		lowest := c.opts.Levels.Min
		if level < lowest && n.HoldsLevel {
			return etcd.Txn{}, refuse("the cluster is at level %d, and this release needs level %d, so this upgrade cannot be rolled back; "+
				"take a backup, stop all nodes, and start them without --hold-level", level, lowest)
		}
		return txn, c.opts.Levels.check(max(level, lowest))
	}
	level := c.opts.Levels.Max
	if n.HoldsLevel {
		level = min(level, PreviousLevel)
	}
	txn.Then = append(txn.Then, etcd.Put(clusterKey, encodeCluster(c.opts.NewID(), level)))
	for id := range schema.GroupID(c.opts.Groups + 1) {
		g := Group{ID: id, Generation: 1, Replicas: []Replica{{ID: 1, Node: n.ID}}}
		if id == schema.SystemGroup {
			g.State = GroupSystem
		}
		txn.Then = append(txn.Then, etcd.Put(groupKey(id), appendGroup(nil, &g)))
	}
	return txn, nil
}

// Lead makes this node the manager, whose epoch is above those of all before, and returns with
// all that they wrote in the view. It returns etcd.ErrNotManager when there is a newer one.
func (c *Cluster) Lead(ctx context.Context, epoch uint64) error {
	rev, err := c.store.Claim(ctx, etcd.Manager{Node: c.opts.Node, Epoch: epoch})
	if err == nil {
		_, err = c.mirror.Wait(ctx, rev)
	}
	if err != nil {
		return fmt.Errorf("cluster: lead: %w", err)
	}
	return nil
}

// postgresEpochUs is 2000-01-01 UTC in µs since the Unix epoch.
const postgresEpochUs = 946684800_000_000

// Close stops following the store; the last view stays.
func (c *Cluster) Close() error {
	c.mirror.Close()
	return nil
}

// ID returns the id of the cluster, a uuid.
func (c *Cluster) ID() string { return c.View().id }

// Node returns the id of this node.
func (c *Cluster) Node() schema.NodeID { return c.self.ID }

// Epoch returns the boot epoch of this node, from 1 and below 2⁴⁸: no other boot
// of it has the same.
func (c *Cluster) Epoch() uint64 { return c.self.Epoch }

// View returns the current view.
func (c *Cluster) View() *View { return c.mirror.View() }

// Newest returns a view that shows every write that was acknowledged before the call.
func (c *Cluster) Newest(ctx context.Context) (*View, error) { return c.mirror.WaitNewest(ctx) }

// WaitRev returns a view of the revision rev or a later one.
func (c *Cluster) WaitRev(ctx context.Context, rev int64) (*View, error) {
	return c.mirror.Wait(ctx, rev)
}

func nodeKey(id schema.NodeID) string { return nodePrefix + strconv.FormatUint(uint64(id), 10) }

func groupKey(id schema.GroupID) string { return groupPrefix + strconv.FormatUint(uint64(id), 10) }

func statusKey(id schema.GroupID) string { return statusPrefix + strconv.FormatUint(uint64(id), 10) }
