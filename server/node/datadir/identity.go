package datadir

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/node/peer"
)

// Identity is who this node is, as its directory keeps it in identityFile.
type Identity struct {
	// Node is 0, and nothing is stored, until the node has joined or founded a cluster.
	Node schema.NodeID `json:"node"`
	// Notices tell the members of the cluster that this node was recovered from to stop.
	Notices []peer.Notice `json:"notices,omitempty"`

	// mu guards the fields below, which change while the node runs, and the file.
	mu sync.Mutex
	// Secret, Next, Switched and Retired are the fields of peer.Secrets; see Secrets.
	Secret   peer.Secret `json:"secret"`
	Next     peer.Secret `json:"next_secret,omitempty"`
	Switched bool        `json:"switched,omitempty"`
	Retired  []string    `json:"retired_secrets,omitempty"`
	// FirstSecret is the secret that the cluster was founded with, or nil if that is still Secret.
	// It grants no access any more; see DecoyKey.
	FirstSecret peer.Secret `json:"first_secret,omitempty"`
	// Members are the last known members of the metadata store. A node that has never shared the
	// store with another has none.
	Members []etcd.Member `json:"members,omitempty"`
	// HasStores is set once a node of a cluster has created its stores.
	HasStores bool `json:"has_stores,omitempty"`
	// Left is set once the node has learned that it was decommissioned or replaced.
	Left bool `json:"left,omitempty"`
}

const identityFile = "NODE"

// Update calls change, which may set the fields, and stores the identity in d.
func (i *Identity) Update(d *Dir, change func()) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	change()
	return i.write(d.path)
}

// KnownMembers returns the last known members of the metadata store.
func (i *Identity) KnownMembers() []etcd.Member {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.Members
}

// ReadIdentity reads the identity in the directory at the path dir, which need not be locked. It
// returns os.ErrNotExist if there is none.
func ReadIdentity(dir string) (*Identity, error) {
	b, err := os.ReadFile(filepath.Join(dir, identityFile))
	if err != nil {
		return nil, err
	}
	i := new(Identity)
	if err := json.Unmarshal(b, i); err != nil {
		return nil, fmt.Errorf("data directory %s is damaged: its %s file: %w", dir, identityFile, err)
	}
	if !i.Secret.Valid() || (i.Next != nil || i.Switched) && !i.Next.Valid() {
		return nil, fmt.Errorf("data directory %s is damaged: its %s file has a malformed secret", dir, identityFile)
	}
	return i, nil
}

func (i *Identity) write(dir string) error {
	b, err := json.Marshal(i)
	if err != nil {
		return err
	}
	return writeSynced(dir, identityFile, string(b)+"\n")
}
