package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dejaq/fasti/meta/cluster"
)

// This file keeps a copy of a node or of a cluster from writing backups and archives into the places of the original.

// copiedMethod asks a node whether its directory counts as a copy. The answer is one byte if so, and empty otherwise.
const copiedMethod = "node.copied"

// copiedTimeout bounds the wait for each answer.
const copiedTimeout = 2 * time.Second

var errMayBeCopy = errors.New("this node's data directory has been copied, and too few nodes answer to tell whether the whole cluster has")

func (n *Node) answerCopied(context.Context, []byte) ([]byte, error) {
	if n.isCopy.Load() {
		return []byte{1}, nil
	}
	return nil, nil
}

// disownPlaces decides what a copied data directory means, and fails as long as it cannot. The node must not write to
// the places before it has succeeded.
func (n *Node) disownPlaces(ctx context.Context, c *coordinator) error {
	n.disowning.Lock()
	defer n.disowning.Unlock()
	if !n.isCopy.Load() {
		return nil
	}
	isCopy, err := n.isClusterCopied(ctx)
	if isCopy {
		err = errors.Join(c.engine.System.Backups.Disown(ctx), c.archives.Disown(ctx))
	}
	if err != nil {
		return err
	}
	n.isCopy.Store(false)
	n.noteRun()
	return nil
}

// isClusterCopied reports whether most voters of the metadata run on copied directories. They can then serve beside
// the original. Otherwise this node has only moved. A node stops counting as a copy only after the places are
// disowned, or if that is not needed, so the later nodes of a copied cluster leave a new schedule alone.
func (n *Node) isClusterCopied(ctx context.Context) (bool, error) {
	if len(n.clockPeers()) == 0 {
		return true, nil
	}
	voters := slices.DeleteFunc(slices.Clone(n.cluster.View().Nodes()), func(x *cluster.Node) bool { return !x.MetaVoter || x.State == cluster.NodeDead })
	copies, originals := 0, 0
	for _, voter := range voters {
		answer, err := n.answerCopied(ctx, nil)
		if voter.ID != n.self.Node {
			limited, cancel := context.WithTimeout(ctx, copiedTimeout)
			answer, err = n.peers.Call(limited, voter.ID, copiedMethod, nil)
			cancel()
		}
		switch {
		case err != nil:
		case len(answer) > 0:
			copies++
		default:
			originals++
		}
	}
	isCopy := 2*copies > len(voters)
	if !isCopy && originals == 0 {
		return false, errMayBeCopy
	}
	return isCopy, nil
}
