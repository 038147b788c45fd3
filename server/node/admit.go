package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/config"
)

// nodesMax is how many nodes a cluster takes.
const nodesMax = 1000

// handleJoining registers the requests of nodes that join, and of fasti init.
func (n *Node) handleJoining(mux *http.ServeMux) {
	mux.HandleFunc("GET "+statusPath, func(w http.ResponseWriter, _ *http.Request) { reply(w, n.joining.status(), nil) })
	mux.HandleFunc("POST "+joinPath, n.serveJoin)
	mux.HandleFunc("POST "+initPath, n.serveInit)
}

// serveJoin answers a node that wants to join. Every running node of the cluster can.
func (n *Node) serveJoin(w http.ResponseWriter, r *http.Request) {
	if !n.started() {
		reply(w, nil, errStarting)
		return
	}
	var a application
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 4<<10)).Decode(&a); err != nil {
		reply(w, nil, refuse("its application cannot be read: %v", err))
		return
	}
	if from := net.ParseIP(hostOf(r.RemoteAddr)); config.Loopback(a.Address) && !from.IsLoopback() {
		reply(w, nil, refuse("%s cannot be reached from other machines: give --rpc or --advertise", a.Address))
		return
	}
	// An admission that has begun is completed, whether or not the applicant still waits.
	ctx, cancel := context.WithTimeout(n.closing, joinTimeout)
	defer cancel()
	answer, err := n.admit(ctx, a)
	if err != nil {
		n.log.Warn("failed to admit a node", slog.String("address", a.Address), slog.Any("error", err))
	} else {
		n.log.Info("a node is joining", slog.Int("node", int(answer.Node)), slog.String("address", a.Address))
	}
	reply(w, answer, err)
}

func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}

// admit registers a node. Repeating the application has the same result. The new node starts as a
// client of the metadata store; the manager decides later whether it becomes a member.
func (n *Node) admit(ctx context.Context, a application) (*joinGrant, error) {
	switch _, _, err := net.SplitHostPort(a.Address); {
	case n.opts.Config.Memory && !n.isEphemeral():
		return nil, refuse("this one is in memory, and stays alone")
	case a.Levels.Max == 0:
		return nil, refuse("it runs a release that is too old for this cluster")
	case err != nil:
		return nil, refuse("%v", err)
	}
	// The lock lets a rotation see every node that was admitted with the old secret.
	n.secretMu.Lock()
	defer n.secretMu.Unlock()
	if n.self.Secrets().Next != nil {
		return nil, errors.New("the cluster's secret is being rotated; if that was interrupted, repeat fasti node rotate-secret")
	}
	applicant := cluster.Applicant{RPC: a.Address, Data: a.Data, Meta: a.Meta, Levels: a.Levels, HoldsLevel: a.HoldsLevel, Replace: a.Replace}
	if a.Ephemeral {
		applicant.Ephemeral, applicant.IsBanned = true, n.registry.Banned
		if err := n.checkVacated(ctx, a.Address); err != nil {
			return nil, err
		}
	}
	if a.Replace == 0 {
		var err error
		if applicant.Replace, err = n.formerSelf(ctx, a); err != nil {
			return nil, err
		}
		applicant.Unattended = true
	}
	if lost := n.cluster.View().Node(applicant.Replace); lost != nil && lost.State != cluster.NodeDead {
		if status, err := askStatus(ctx, n.port.ClientTLS(), lost.RPC); err == nil && status.Node == lost.ID {
			return nil, refuse("node %d is up and cannot be replaced", lost.ID)
		}
	}
	if err := n.share(ctx); err != nil {
		return nil, err
	}
	id, err := n.cluster.AddNode(ctx, applicant, nodesMax)
	if err != nil {
		return nil, err
	}
	members, err := n.meta.Members(ctx)
	secrets := n.self.Secrets()
	admitted := &joinGrant{Node: id, Members: members, Retired: secrets.Retired}
	if key := n.self.DecoyKey(); !secrets.Current.Equal(key) {
		admitted.DecoyKey = key
	}
	return admitted, err
}

// formerSelf returns the node that has run at the address of an applicant if the applicant may replace it,
// and otherwise 0. Replacing a gateway needs no permission, because nothing is lost with it.
func (n *Node) formerSelf(ctx context.Context, a application) (schema.NodeID, error) {
	view, err := n.cluster.Newest(ctx)
	if err != nil {
		return 0, err
	}
	for _, old := range view.Nodes() {
		// AddNode passes the ID of one ephemeral gateway on to the next.
		if old.RPC != a.Address || old.Epoch == 0 || old.State == cluster.NodeDead || old.Ephemeral && a.Ephemeral {
			continue
		}
		if a.ReplaceSelf && !a.Ephemeral || storesNothing(view, old) {
			// Silence is not enough: an applicant with a wrong --advertise would replace a node that restarts.
			if _, err := askStatus(ctx, n.port.ClientTLS(), a.Address); err != nil {
				return 0, fmt.Errorf("it does not answer at %s yet: %s", a.Address, err.Error())
			}
			return old.ID, nil
		}
	}
	return 0, nil
}

// storesNothing reports whether a node is a gateway, and has no replica left from an earlier role.
func storesNothing(view *cluster.View, x *cluster.Node) bool {
	return !x.Data && !x.MetaMember && !x.MetaVoter && !slices.ContainsFunc(view.Groups(), func(g *cluster.Group) bool {
		_, has := g.ReplicaOn(x.ID)
		return has
	})
}

// refuse returns an error after which the other side does not try again.
func refuse(format string, args ...any) error {
	return &cluster.RefusedError{Reason: fmt.Sprintf(format, args...)}
}

func isRefusal(err error) bool { return errors.As(err, new(*cluster.RefusedError)) }
