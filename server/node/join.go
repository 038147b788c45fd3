package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/config"
)

// joinPause lies between two attempts to join.
const joinPause = 250 * time.Millisecond

// joining is how far a node has come on its way into a cluster. Other nodes ask for it.
type joining struct {
	current atomic.Pointer[nodeStatus]
	// inits passes the requests of fasti init to Node.join, each as the channel for its result.
	inits chan chan error
	// joined is closed when the node has an ID.
	joined chan struct{}
}

func (j *joining) init(id schema.NodeID) {
	j.inits, j.joined = make(chan chan error), make(chan struct{})
	j.current.Store(&nodeStatus{Process: rand.Text()})
	j.set(id, false)
}

func (j *joining) status() nodeStatus { return *j.current.Load() }

func (j *joining) set(id schema.NodeID, founding bool) {
	j.current.Store(&nodeStatus{Process: j.status().Process, Node: id, Founding: founding})
	if id != 0 {
		close(j.joined)
	}
}

// join gives a node with a new data directory its ID. It waits until a node of --join admits it, or
// until fasti init tells it to found the cluster. It never founds one by itself: the node may be an
// old one that has lost its disk.
func (n *Node) join(ctx context.Context) error {
	var failure repeatedFailure
	var reason error
	for {
		err := n.tryJoin(ctx)
		if ctx.Err() == nil { // an attempt that was cut short says less
			reason = err
		}
		if err == nil || isRefusal(err) {
			return err
		}
		if failure.isNew(ctx, err) {
			n.log.Warn("waiting to join a cluster; if it is a new one, run fasti init", slog.Any("error", err))
		}
		select {
		case <-time.After(joinPause):
		case result := <-n.joining.inits:
			err := n.found(ctx)
			if result <- err; err == nil {
				return nil
			}
		case <-ctx.Done():
			return errors.Join(ctx.Err(), reason)
		}
	}
}

// surveyed is the answer of one address of --join.
type surveyed struct {
	address string
	nodeStatus
	err error
}

// survey asks all nodes of --join for their status. It leaves this node out, and reports whether
// it was among them.
func (n *Node) survey(ctx context.Context) (others []surveyed, listed bool) {
	all := make([]surveyed, len(n.opts.Config.Join))
	var requests sync.WaitGroup
	for i, address := range n.opts.Config.Join {
		requests.Go(func() {
			status, err := askStatus(ctx, n.port.ClientTLS(), address)
			all[i] = surveyed{address, status, err}
		})
	}
	requests.Wait()
	for _, s := range all {
		if s.Process == n.joining.status().Process {
			listed = true
		} else {
			others = append(others, s)
		}
	}
	return others, listed
}

// tryJoin applies to each node of --join that belongs to a cluster, until one admits or refuses it.
func (n *Node) tryJoin(ctx context.Context) error {
	c := &n.opts.Config
	request := application{
		Levels: cluster.Levels{Min: cluster.MinLevel, Max: cluster.MaxLevel}, HoldsLevel: c.HoldLevel, Address: n.advertised(),
		Data: c.HasRole(config.RoleData), Meta: c.HasRole(config.RoleMeta), Replace: schema.NodeID(c.Replace), ReplaceSelf: c.ReplaceSelf,
	}
	if n.isEphemeral() {
		request.Ephemeral = true
	}
	others, _ := n.survey(ctx)
	failures := []error{errors.New("no node has admitted this one yet")}
	var wrongToken error
	tokenWorks := false
	for _, other := range others {
		err := other.err
		tokenWorks = tokenWorks || err == nil
		switch {
		case errors.Is(err, errWrongToken):
			wrongToken = refuse("cannot join %s: %v; fasti token prints the right one on a node of the cluster", other.address, err)
		case err == nil && other.Node == 0:
			err = errors.New("it waits for a cluster too")
		case err == nil:
			var a joinGrant
			if err = ask(ctx, n.port.ClientTLS(), http.MethodPost, other.address, joinPath, request, &a); err == nil {
				return n.becomeNode(a)
			} else if isRefusal(err) {
				return fmt.Errorf("the cluster does not take this node: %w", err)
			}
		}
		failures = append(failures, fmt.Errorf("%s: %w", other.address, err))
	}
	// If any node knows our token, it is the other one that is misconfigured.
	if wrongToken != nil && !tokenWorks {
		return wrongToken
	}
	return errors.Join(failures...)
}

// becomeNode stores the identity that the node keeps from now on.
func (n *Node) becomeNode(a joinGrant) error {
	err := n.self.Update(n.dir, func() {
		n.self.Node, n.self.Members, n.self.Retired, n.self.FirstSecret = a.Node, a.Members, a.Retired, a.DecoyKey
	})
	if err != nil {
		return err
	}
	n.joining.set(a.Node, false)
	return nil
}
