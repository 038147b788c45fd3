package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/config"
)

// identity is who this node is, as its directory keeps it in identityFile.
type identity struct {
	// Node is 0, and nothing is stored, until the node has joined or founded a cluster.
	Node   schema.NodeID `json:"node"`
	Secret secret        `json:"secret"`

	// mu guards the fields below, which change while the node runs, and the file.
	mu sync.Mutex
	// Members are the last known members of the metadata store. A node that has never shared the
	// store with another has none.
	Members []etcd.Member `json:"members,omitempty"`
	// HasStores is set once a node of a cluster has created its stores.
	HasStores bool `json:"has_stores,omitempty"`
	// Left is set once the node has learned that it was decommissioned or replaced.
	Left bool `json:"left,omitempty"`
}

const identityFile = "NODE"

// ErrLeftCluster is returned by Start, and passed to Options.OnStop, on a node that was
// decommissioned or replaced.
var ErrLeftCluster = errors.New("it was decommissioned or replaced, and cannot return; " +
	"to add this machine to the cluster again, start it with --join and an empty data directory")

func (i *identity) leftError() error {
	return fmt.Errorf("node %d has left the cluster: %w", i.Node, ErrLeftCluster)
}

// identify returns the identity that a directory holds. For a new directory it returns that of the
// founder of a new cluster or, with --join, one that has no node ID yet.
func (n *Node) identify(dir *directory) (*identity, error) {
	c := &n.opts.Config
	i, err := readIdentity(dir.path)
	switch {
	case errors.Is(err, os.ErrNotExist):
	case err != nil:
		return nil, err
	case i.Left:
		return nil, i.leftError()
	case i.Members != nil && c.RPC == "":
		return nil, fmt.Errorf("node %d belongs to a cluster, so it needs --rpc", i.Node)
	default:
		return i, dir.checkWhole(i.HasStores)
	}
	if len(c.Join) == 0 {
		if !c.HasRole(config.RoleData) || !c.HasRole(config.RoleMeta) {
			return nil, fmt.Errorf("--roles=%s needs --join: a node that starts alone must have the roles data and meta", strings.Join(c.Roles, ","))
		}
		i = &identity{Node: founder, Secret: newSecret()}
		return i, i.write(dir.path)
	}
	if _, err := os.Stat(dir.sub("etcd")); err == nil {
		return nil, fmt.Errorf("data directory %s belongs to a cluster of its own: a node that joins needs a new one", dir.path)
	}
	s, err := parseToken(c.Token)
	return &identity{Secret: s}, err
}

// founder is the ID of the node that creates a cluster.
const founder schema.NodeID = 1

// update changes the identity and stores it.
func (i *identity) update(dir string, change func()) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	change()
	return i.write(dir)
}

// members returns the last known members of the metadata store.
func (i *identity) members() []etcd.Member {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.Members
}

func readIdentity(dir string) (*identity, error) {
	b, err := os.ReadFile(filepath.Join(dir, identityFile))
	if err != nil {
		return nil, err
	}
	i := new(identity)
	if err := json.Unmarshal(b, i); err != nil {
		return nil, fmt.Errorf("data directory %s is damaged: its %s file: %w", dir, identityFile, err)
	}
	return i, nil
}

func (i *identity) write(dir string) error {
	b, err := json.Marshal(i)
	if err != nil {
		return err
	}
	return writeSynced(dir, identityFile, string(b)+"\n")
}

// Token returns what a node needs to join the cluster of the node that has the data directory.
func Token(dir string) (string, error) {
	i, err := readIdentity(dir)
	if errors.Is(err, os.ErrNotExist) {
		return "", fmt.Errorf("no node has run in %s yet", dir)
	} else if err != nil {
		return "", err
	}
	return i.Secret.token(), nil
}

// NewToken returns the token for a cluster that does not exist yet; see Init.
func NewToken() string { return newSecret().token() }
