package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/tick"
	"github.com/dejaq/fasti/server/node/peer"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// This file drives a rotation of the cluster's secret; secret.go has each node's side of it.
//
// The new secret is only ever pushed to the addresses of live nodes. It is not stored in etcd and no
// request returns it, because anybody who has the old secret could read it there.

// awaitSilentNode is how long a rotation waits for a node to answer or to be marked down. A node that
// only this one cannot reach must not be left out, because it would be locked out of the cluster.
const awaitSilentNode = 20 * time.Second

var errSilent = errors.New("does not answer, but the manager has not marked it down")

// rotation is one attempt to take all nodes through the steps of peer.Secrets.
type rotation struct {
	n *Node
	// nodes are in the order of their IDs. Two concurrent attempts therefore meet at the first node,
	// which lets only one of them switch.
	nodes []*cluster.Node
	// down are the nodes that are left out.
	down        []schema.NodeID
	processKeys []string
	next        peer.Secret
}

// rotateSecret is fasti.rotate_secret. It returns a report for the operator.
func (n *Node) rotateSecret(ctx context.Context) (string, error) {
	if !n.rotating.TryLock() {
		return "", sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "another session is rotating the cluster's secret")
	}
	defer n.rotating.Unlock()
	view, err := n.cluster.Newest(ctx)
	if err != nil {
		return "", err
	}
	r := &rotation{n: n}
	err = r.prepare(ctx, view)
	for deadline := time.Now().Add(awaitSilentNode); errors.Is(err, errSilent) && time.Now().Before(deadline) && tick.Sleep(ctx, joinPause) == nil; {
		r = &rotation{n: n}
		err = r.prepare(ctx, n.cluster.View())
	}
	if err == nil {
		err = r.run(ctx)
	}
	switch {
	case err == nil:
		return r.report(), nil
	case ctx.Err() != nil:
		return "", context.Cause(ctx)
	}
	n.log.Warn("failed to rotate the cluster's secret", slog.Any("error", err))
	return "", sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "the old secret may still be valid, so repeat the rotation: %v", err)
}

// prepare finds the nodes that take part, and chooses the new secret.
func (r *rotation) prepare(ctx context.Context, view *cluster.View) error {
	nodes := liveNodes(view)
	statuses, errs := make([]secretStatus, len(nodes)), make([]error, len(nodes))
	var requests sync.WaitGroup
	for i, x := range nodes {
		requests.Go(func() { statuses[i], errs[i] = r.askStatus(ctx, x) })
	}
	requests.Wait()

	// An interrupted rotation must keep its secret once a node has switched to it. Until then it gets a
	// new one, so that a holder of the old secret cannot plant a secret by merely proposing it.
	r.next = peer.NewSecret()
	own := r.n.self.Secrets()
	for i, x := range nodes {
		status := statuses[i]
		switch {
		case errs[i] != nil && (x.Down || x.Epoch == 0):
			r.down = append(r.down, x.ID)
			continue
		case errs[i] != nil:
			return fmt.Errorf("node %d %w: %w", x.ID, errSilent, errs[i])
		case status.SwitchedTo == "":
		case own.Next == nil || own.Next.Fingerprint() != status.SwitchedTo:
			return fmt.Errorf("node %d is in the middle of a rotation that only it can finish; connect to that node", x.ID)
		default:
			r.next = own.Next
		}
		r.nodes, r.processKeys = append(r.nodes, x), append(r.processKeys, status.ProcessKey)
	}
	return nil
}

func liveNodes(view *cluster.View) []*cluster.Node {
	nodes := slices.DeleteFunc(slices.Clone(view.Nodes()), func(x *cluster.Node) bool { return x.State == cluster.NodeDead })
	slices.SortFunc(nodes, func(a, b *cluster.Node) int { return int(a.ID) - int(b.ID) })
	return nodes
}

func (r *rotation) askStatus(ctx context.Context, x *cluster.Node) (secretStatus, error) {
	if x.ID == r.n.self.Node {
		return r.n.secretStatus(), nil
	}
	status, err := askSecretStatus(ctx, r.n.keyring.ClientTLS(), x.RPC)
	switch {
	case err != nil:
	case status.Node != x.ID:
		err = fmt.Errorf("node %d has its address", status.Node)
	case !status.Started:
		err = errStarting
	}
	return status, err
}

func (r *rotation) run(ctx context.Context) error {
	withNext, err := r.n.keyring.ClientTLSFor(r.next)
	if err != nil {
		return err
	}
	if err := r.step(ctx, r.n.keyring.ClientTLS(), secretStep{Step: stepAccept, Secret: r.next}); err != nil {
		return err
	}
	// The nodes admit no other from now on, but they may have done so a moment ago.
	view, err := r.n.cluster.Newest(ctx)
	if err != nil {
		return err
	}
	for _, x := range liveNodes(view) {
		if !slices.Contains(r.down, x.ID) && !slices.ContainsFunc(r.nodes, func(y *cluster.Node) bool { return y.ID == x.ID }) {
			return fmt.Errorf("node %d has joined meanwhile", x.ID)
		}
	}
	if err := r.step(ctx, withNext, secretStep{Step: stepSwitch, ProcessKeys: r.processKeys}); err != nil {
		return err
	}
	return r.step(ctx, withNext, secretStep{Step: stepFinish})
}

// step has one node after the other take a step, because switching restarts a member of etcd.
func (r *rotation) step(ctx context.Context, c *tls.Config, step secretStep) (err error) {
	for _, x := range r.nodes {
		if x.ID == r.n.self.Node {
			err = r.n.takeSecretStep(ctx, step, r.next.Fingerprint())
		} else {
			err = ask(ctx, c, http.MethodPost, x.RPC, secretPath, step, new(struct{}))
		}
		if err != nil {
			return fmt.Errorf("node %d: %w", x.ID, err)
		}
	}
	return nil
}

func (r *rotation) report() string {
	lines := []string{"the secret is rotated; fasti token prints the new one"}
	for _, id := range r.down {
		lines = append(lines, fmt.Sprintf("node %d is down: start it with the new token (--token-file)", id))
	}
	return strings.Join(lines, "\n")
}
