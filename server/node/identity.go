package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/config"
)

// identity is who this node is, as its directory keeps it in identityFile.
type identity struct {
	Node   schema.NodeID `json:"node"`
	Secret secret        `json:"secret"`
	// Members have the metadata store: those whom this node has joined, or itself once it has let
	// others in. None: it has never shared the store.
	Members []etcd.Member `json:"members,omitempty"`
}

const identityFile = "NODE"

// identify returns who the node of a directory is. One that is new joins the cluster of the
// addresses, or begins its own if there are none.
func (n *Node) identify(ctx context.Context, dir *directory) (*identity, error) {
	i, err := readIdentity(dir.path)
	if err == nil && !n.opts.Config.Memory {
		return i, dir.checkWhole()
	}
	if !errors.Is(err, os.ErrNotExist) {
		return i, err
	}
	i = &identity{Node: 1}
	c := &n.opts.Config
	if len(c.Join) == 0 {
		if !c.HasRole(config.RoleData) || !c.HasRole(config.RoleMeta) {
			return nil, fmt.Errorf("--roles=%s needs --join: a node that starts alone must have the roles data and meta", strings.Join(c.Roles, ","))
		}
		i.Secret = newSecret()
		return i, i.write(dir.path)
	}
	if _, err := os.Stat(dir.sub("etcd")); err == nil {
		return nil, fmt.Errorf("data directory %s belongs to a cluster of its own: a node that joins needs a new one", dir.path)
	}
	if i.Secret, err = parseToken(c.Token); err != nil {
		return nil, err
	}
	if err := n.askToJoin(ctx, i); err != nil {
		return nil, err
	}
	return i, i.write(dir.path)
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
