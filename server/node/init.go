package node

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"

	"github.com/dejaq/fasti/meta/tick"
	"github.com/dejaq/fasti/server/config"
	"github.com/dejaq/fasti/server/node/peer"
)

// Init founds a cluster from nodes that were started with Config.Join and wait for one. It asks the
// nodes at the RPC addresses in turn, until one has founded the cluster or ctx ends. The other nodes
// then join by themselves. If the cluster exists already, Init changes nothing and returns false.
func Init(ctx context.Context, addresses []string, token string) (founded bool, err error) {
	s, err := peer.ParseToken(token)
	if err != nil {
		return false, err
	}
	c, err := s.TLS()
	if err != nil {
		return false, err
	}
	var lastRound error
	for {
		failures, hopeless := []error{errors.New("no node has founded the cluster")}, true
		for _, address := range addresses {
			var result initResult
			err := ask(ctx, c, http.MethodPost, address, initPath, nil, &result)
			if err == nil {
				return result.Founded, nil
			}
			hopeless = hopeless && (isRefusal(err) || errors.Is(err, errWrongToken))
			failures = append(failures, fmt.Errorf("%s: %w", address, err))
		}
		if ctx.Err() == nil || lastRound == nil { // a round that was cut short says less
			lastRound = errors.Join(failures...)
		}
		if hopeless {
			return false, lastRound
		}
		if tick.Sleep(ctx, joinPause+rand.N(joinPause)) != nil { // random, to part two inits that collide
			return false, lastRound
		}
	}
}

// errClusterExists ends an attempt to found a cluster.
var errClusterExists = errors.New("the cluster exists")

// serveInit answers fasti init.
func (n *Node) serveInit(w http.ResponseWriter, r *http.Request) {
	result, err := make(chan error, 1), errClusterExists
	select {
	case n.joining.inits <- result:
		err = <-result
	case <-n.joining.joined:
	case <-r.Context().Done():
		return
	}
	if errors.Is(err, errClusterExists) {
		reply(w, initResult{}, nil)
		return
	}
	reply(w, initResult{Founded: true}, err)
}

// found makes this node the first of a new cluster, if every other node of --join says that it has
// none. A node that does not answer may belong to one, so the operator has to start them all.
func (n *Node) found(ctx context.Context) (err error) {
	switch c := &n.opts.Config; {
	case !c.HasRole(config.RoleMeta):
		return refuse("it lacks the role meta")
	case c.Replace != 0:
		return refuse("it was started to replace a node of an existing cluster")
	}
	// The flag is set before the survey. So of two nodes that try at once, at least one sees the other.
	n.joining.set(0, true)
	defer func() {
		if err != nil {
			n.joining.set(0, false)
		}
	}()
	others, listed := n.survey(ctx)
	for _, other := range others {
		switch {
		case other.Node != 0:
			return errClusterExists
		case other.err != nil:
			// Not wrapped: another node's trouble is no reason for fasti init to give up.
			err = fmt.Errorf("all nodes of its --join must run, but %s does not answer: %s", other.address, other.err.Error())
		case other.Founding:
			err = fmt.Errorf("%s is founding the cluster", other.address)
		}
	}
	switch {
	case err != nil:
		return err
	case !listed:
		return errors.New("it is not in its own --join list, so the other nodes would not find it")
	}
	n.log.Info("this node founds a new cluster")
	return n.becomeNode(joinGrant{Node: founder})
}
