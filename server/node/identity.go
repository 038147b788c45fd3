package node

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/config"
	"github.com/dejaq/fasti/server/node/datadir"
	"github.com/dejaq/fasti/server/node/peer"
)

// ErrLeftCluster is returned by Start, and passed to Options.OnStop, on a node that was
// decommissioned or replaced.
var ErrLeftCluster = errors.New("it was decommissioned or replaced, and cannot return; " +
	"to add this machine to the cluster again, start it with --join and an empty data directory")

func leftError(id schema.NodeID) error {
	return fmt.Errorf("node %d has left the cluster: %w", id, ErrLeftCluster)
}

// identify returns the identity that a directory holds. For a new directory it returns that of the
// founder of a new cluster or, with --join, one that has no node ID yet.
func (n *Node) identify(dir *datadir.Dir) (*datadir.Identity, error) {
	c := &n.opts.Config
	i, err := datadir.ReadIdentity(dir.Path())
	switch {
	case dir.IsBeingReplaced():
		return nil, interruptedRecoveryError(dir)
	case errors.Is(err, os.ErrNotExist):
	case err != nil:
		return nil, err
	case i.Left:
		return nil, leftError(i.Node)
	case i.Members != nil && c.RPC == "":
		return nil, fmt.Errorf("node %d belongs to a cluster, so it needs --rpc", i.Node)
	default:
		return i, dir.CheckStores(i.HasStores)
	}
	if len(c.Join) == 0 {
		if !c.HasRole(config.RoleData) || !c.HasRole(config.RoleMeta) {
			return nil, fmt.Errorf("--roles=%s needs --join: a node that starts alone must have the roles data and meta", strings.Join(c.Roles, ","))
		}
		i = new(datadir.Identity)
		return i, i.Update(dir, func() { i.Node, i.Secret = founder, peer.NewSecret() })
	}
	if _, err := os.Stat(dir.Sub("etcd")); err == nil {
		return nil, fmt.Errorf("data directory %s belongs to another cluster; to join, start with an empty directory", dir.Path())
	}
	s, err := peer.ParseToken(c.Token)
	return &datadir.Identity{Secret: s}, err
}

// founder is the ID of the node that creates a cluster.
const founder schema.NodeID = 1

// Token returns what a node needs to join the cluster of the node that has the data directory.
func Token(dir string) (string, error) {
	i, err := datadir.ReadIdentity(dir)
	if errors.Is(err, os.ErrNotExist) {
		return "", fmt.Errorf("no node has run in %s yet; name the data directory of a node", dir)
	} else if err != nil {
		return "", err
	}
	return i.Secret.Token(), nil
}

// NewToken returns the token for a cluster that does not exist yet; see Init.
func NewToken() string { return peer.NewSecret().Token() }
