package recovery

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"

	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/etcd/etcdserver"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/node/datadir"
	"github.com/dejaq/fasti/server/node/peer"
)

// cacheBytes is the block cache that all stores of a recovery share.
const cacheBytes = 128 << 20

// survivor is the data directory of a stopped node.
type survivor struct {
	path     string
	identity *datadir.Identity
	// metadata is nil if the node has no usable copy. metadataErr is set if it has an unusable one.
	metadata    *etcd.Salvage
	cluster     *cluster.View
	metadataErr error
	replicas    []*replica.Salvage
}

// condition says how much of some data has survived. Higher values are worse.
type condition uint8

const (
	// complete data has every acknowledged write.
	complete condition = iota
	// doubtful data may lack the writes that only the lost nodes had.
	doubtful
	// lost data has no replica.
	lost
)

// group is what survives of a replication group.
type group struct {
	id        schema.GroupID
	condition condition
	// best is the most recent replica, which is in source. It is nil for a group that is lost.
	best   *replica.Salvage
	source *survivor
	state  replica.SalvagedState
}

// plan is the result of the survey.
type plan struct {
	*Options
	cache   *store.Cache
	closers []func() error

	// For a single node, mended replaces the metadata in its directory, and damaged has the tables to rebuild.
	mended  *etcd.Salvage
	damaged map[schema.TableID]bool

	survivors []*survivor // the target first
	// metadata is the survivor with the most recent copy of the metadata.
	metadata         *survivor
	metadataComplete bool
	catalog          *catalog.View
	groups           map[schema.GroupID]*group

	// outcomes has the prepared transactions whose outcome is known. inDoubt counts the others.
	outcomes map[replica.TxnID]replica.Outcome
	inDoubt  int
	// The highest values that any survivor has seen.
	lastTimestamp schema.Timestamp
	lastRevision  int64
	lastStorage   schema.TableID
	lastNode      schema.NodeID
}

func newPlan(o *Options) *plan {
	cache := store.NewCache(cacheBytes)
	return &plan{
		Options: o, cache: cache, closers: []func() error{func() error { cache.Close(); return nil }},
		groups: map[schema.GroupID]*group{}, outcomes: map[replica.TxnID]replica.Outcome{},
	}
}

// close releases the stores and locks of the survey. A second call does nothing.
func (p *plan) close() (err error) {
	for _, f := range slices.Backward(p.closers) {
		err = errors.Join(err, f())
	}
	p.closers = nil
	return err
}

// survey reads all directories and completes the plan.
func (p *plan) survey(ctx context.Context, target *datadir.Dir) error {
	dirs := []*datadir.Dir{target}
	for _, path := range p.From {
		if sameFile(path, p.Data) {
			return fmt.Errorf("--from %s is the directory of --data", path)
		}
		dir, err := datadir.OpenExisting(path)
		if err != nil {
			return err
		}
		dirs, p.closers = append(dirs, dir), append(p.closers, dir.Close)
	}
	for _, dir := range dirs {
		s, err := p.read(ctx, dir)
		if err != nil {
			return fmt.Errorf("cannot use %s: %w", dir.Path(), err)
		}
		p.survivors, p.lastNode = append(p.survivors, s), max(p.lastNode, s.identity.Node)
	}
	if err := p.checkSameCluster(); err != nil {
		return err
	}
	if err := p.chooseMetadata(); err != nil {
		return err
	}
	if err := p.chooseReplicas(ctx); err != nil {
		return err
	}
	return p.settleTransactions(ctx)
}

func sameFile(a, b string) bool {
	x, errX := os.Stat(a)
	y, errY := os.Stat(b)
	return errX == nil && errY == nil && os.SameFile(x, y)
}

func (p *plan) read(ctx context.Context, dir *datadir.Dir) (*survivor, error) {
	identity, err := datadir.ReadIdentity(dir.Path())
	switch {
	case dir.IsBeingReplaced():
		return nil, errors.New("its own recovery was interrupted")
	case errors.Is(err, os.ErrNotExist):
		return nil, errors.New("its node has never joined a cluster")
	case err != nil:
		return nil, err
	}
	s := &survivor{path: dir.Path(), identity: identity}
	if salvage := p.mended; salvage != nil || (etcdserver.Program{}).Exists(dir.Sub("etcd")) {
		if salvage == nil {
			salvage, err = etcdserver.ReadSalvage(ctx, dir.Sub("etcd"))
		}
		if err == nil {
			s.cluster, err = cluster.SalvagedView(salvage)
		}
		if s.metadataErr = err; err == nil {
			s.metadata = salvage
		} else {
			s.cluster = nil
		}
	}
	if err := dir.CheckStores(true); err != nil {
		return nil, errors.New("it lacks the folder raft or data")
	}
	overlay := store.Overlay(store.DiskFS())
	log, err := raftlog.OpenStore(raftlog.Options{Dir: dir.Sub("raft"), FS: overlay, Logger: p.Logger, OnFatal: p.OnFatal})
	if err != nil {
		return nil, err
	}
	p.closers = append(p.closers, log.Close)
	data, err := p.openStore(dir.Sub("data"), overlay)
	if err != nil {
		return nil, err
	}
	p.closers = append(p.closers, data.Close)
	s.replicas, err = replica.FindSalvage(log, data)
	return s, err
}

// openStore opens a store on a file system, or on the disk for nil.
func (p *plan) openStore(path string, fs store.FS) (*store.Store, error) {
	return store.Open(store.Options{Dir: path, FS: fs, Cache: p.cache, Logger: p.Logger, OnFatal: p.OnFatal})
}

// checkSameCluster refuses directories that cannot be combined.
func (p *plan) checkSameCluster() error {
	first := p.survivors[0]
	for i, s := range p.survivors[1:] {
		// The secret only counts without the metadata, because two clusters can be given the same one.
		same := haveSharedSecret(s.identity.Secrets(), first.identity.Secrets())
		for _, other := range p.survivors[:i+1] {
			if s.cluster != nil && other.cluster != nil {
				same = s.cluster.ClusterID() == other.cluster.ClusterID()
			}
		}
		if !same {
			return fmt.Errorf("%s and %s belong to different clusters", first.path, s.path)
		}
		// Two copies of one node would count as two votes.
		if j := slices.IndexFunc(p.survivors[:i+1], func(o *survivor) bool { return o.identity.Node == s.identity.Node }); j >= 0 {
			return fmt.Errorf("%s and %s are both directories of node %d", p.survivors[j].path, s.path, s.identity.Node)
		}
	}
	return nil
}

// haveSharedSecret reports whether two nodes have, or had before a rotation, the same secret.
func haveSharedSecret(a, b peer.Secrets) bool {
	return a.Current.Equal(b.Current) || a.IsRetired(b.Current) || b.IsRetired(a.Current)
}

func (p *plan) chooseMetadata() (err error) {
	var members []uint64
	failures := []error{errors.New("no directory has a usable copy of the metadata, without which the rows cannot be read; " +
		"add the directory of a node that stored it (a voter or learner in fasti node list) with --from, or restore a backup")}
	for _, s := range p.survivors {
		if s.metadata == nil {
			failures = append(failures, s.metadataErr)
			continue
		}
		members, p.lastRevision = append(members, s.metadata.Member), max(p.lastRevision, s.metadata.Revision)
		if p.metadata == nil || s.metadata.Compare(p.metadata.metadata) > 0 {
			p.metadata = s
		}
	}
	if p.metadata == nil {
		return errors.Join(failures...)
	}
	voters := p.metadata.metadata.Voters
	missing := slices.DeleteFunc(slices.Clone(voters), func(id uint64) bool { return slices.Contains(members, id) })
	p.metadataComplete = 2*len(missing) < len(voters)
	for _, n := range p.metadata.cluster.Nodes() {
		p.lastNode = max(p.lastNode, n.ID)
	}
	if p.lastNode == math.MaxUint16 {
		return errors.New("all node IDs have been used")
	}
	if p.catalog, err = catalog.SalvagedView(p.metadata.metadata); err != nil {
		return fmt.Errorf("cannot use the metadata in %s: %w", p.metadata.path, err)
	}
	for _, t := range p.catalog.TablesWithKept() {
		p.lastTimestamp = max(p.lastTimestamp, t.Since, t.Changed)
		for i := range t.Indexes {
			p.lastTimestamp = max(p.lastTimestamp, t.Indexes[i].Since)
		}
	}
	return nil
}

// chooseReplicas finds the most recent replica of each group, and applies its log in memory.
func (p *plan) chooseReplicas(ctx context.Context) error {
	known := p.metadata.cluster.Groups()
	for _, g := range known {
		p.groups[g.ID] = &group{id: g.ID, condition: lost}
	}
	surviving := map[schema.GroupID][]uint64{}
	for _, s := range p.survivors {
		for _, r := range s.replicas {
			// Groups are created in the order of their IDs. An unknown one was therefore either removed
			// when it was empty, or is newer than the metadata.
			if p.groups[r.Group] == nil && r.Group > known[len(known)-1].ID {
				p.groups[r.Group] = &group{id: r.Group, condition: lost}
			}
			surviving[r.Group] = append(surviving[r.Group], r.Replica)
			// Among equals the target wins, because its replica need not be copied.
			if g := p.groups[r.Group]; g != nil && !r.Empty() && (g.best == nil || r.Compare(g.best) > 0) {
				g.best, g.source = r, s
			}
		}
	}
	if len(p.groups) > replica.MaxReplicas {
		return fmt.Errorf("the cluster has %d groups, and one node holds at most %d; restore a backup", len(p.groups), replica.MaxReplicas)
	}
	for _, g := range p.sortedGroups() {
		if g.best == nil {
			continue
		}
		hasAll, err := g.best.HasAllCommits(ctx, surviving[g.id])
		if err != nil {
			return fmt.Errorf("cannot use %s: group %d: %w", g.source.path, g.id, err)
		}
		state, err := g.best.Replay(ctx)
		if err != nil {
			return fmt.Errorf("cannot use %s: %w", g.source.path, err)
		}
		if g.state, g.condition = *state, doubtful; hasAll {
			g.condition = complete
		}
		p.lastTimestamp = max(p.lastTimestamp, state.Newest)
		for _, s := range state.Shards {
			p.lastRevision, p.lastStorage = max(p.lastRevision, s.OpenRev), max(p.lastStorage, s.ID.Table)
		}
	}
	return nil
}

func (p *plan) sortedGroups() (all []*group) {
	for _, id := range slices.Sorted(maps.Keys(p.groups)) {
		all = append(all, p.groups[id])
	}
	return all
}

// settleTransactions finds the outcomes of the prepared transactions. One that has left no evidence
// of a commit is aborted.
func (p *plan) settleTransactions(ctx context.Context) error {
	open := map[replica.TxnID]schema.GroupID{}
	for _, g := range p.groups {
		maps.Copy(open, g.state.Prepared)
	}
	learn := func(txn replica.TxnID, o replica.Outcome) {
		if _, ok := open[txn]; ok {
			p.outcomes[txn], p.lastTimestamp = o, max(p.lastTimestamp, o.TS)
			delete(open, txn)
		}
	}
	for _, g := range p.groups {
		for txn, o := range g.state.Decided {
			learn(txn, o)
		}
	}
	// The anchor may be lost or behind, while another participant has heard of the outcome.
	for _, g := range p.sortedGroups() {
		if g.best != nil && len(open) > 0 {
			if err := g.best.EachResolved(ctx, learn); err != nil {
				return fmt.Errorf("cannot use %s: group %d: %w", g.source.path, g.id, err)
			}
		}
	}
	for txn, anchor := range open {
		if live.HasDecision(p.metadata.metadata.KVs, txn.String()) {
			// Its commit point was the change of the catalog, and it has no commit timestamp yet.
			learn(txn, replica.Outcome{Committed: true, TS: p.lastTimestamp + 1})
		} else if g := p.groups[anchor]; g == nil || g.condition != complete {
			p.inDoubt++
		}
	}
	return nil
}

// isNewerThanMetadata reports whether a group opened a shard after the last change that the
// surviving metadata has. Any other shard that the metadata lacks was dropped.
func (p *plan) isNewerThanMetadata(s *replica.ShardStat) bool {
	return s.OpenRev > p.metadata.metadata.Revision
}

// lacksNothing reports whether the survivors certainly have every acknowledged write.
func (p *plan) lacksNothing() bool {
	return p.metadataComplete && len(p.damaged) == 0 && !slices.ContainsFunc(p.sortedGroups(), func(g *group) bool {
		return g.id != schema.SystemGroup && g.condition != complete
	})
}
