package node

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/tick"
	"github.com/dejaq/fasti/server/node/peer"
)

const (
	// secretPath returns a secretStatus for GET, and takes a secretStep for POST.
	secretPath = "/fasti/secret" //nolint:gosec // a path, not a credential
	// followSecretEvery is how often a node that may have missed a rotation asks other nodes.
	followSecretEvery = 2 * time.Second
	// maxStepBytes has room for the process keys of nodesMax nodes.
	maxStepBytes = 64 << 10
)

// The steps of a rotation, as described at peer.Secrets.
const (
	stepAccept = "accept"
	stepSwitch = "switch"
	stepFinish = "finish"
)

var errStarting = errors.New("the node is starting")

// secretStep asks a node to take a step. The last two steps must be sent with the new secret.
type secretStep struct {
	Step        string      `json:"step"`
	Secret      peer.Secret `json:"secret,omitempty"`       // of stepAccept
	ProcessKeys []string    `json:"process_keys,omitempty"` // of stepSwitch: those of all nodes
}

// secretStatus says how far a node has come in a rotation. It has fingerprints, never secrets.
type secretStatus struct {
	Node       schema.NodeID `json:"node"`
	Started    bool          `json:"started"`
	ProcessKey string        `json:"process_key"`
	SwitchedTo string        `json:"switched_to,omitempty"`
	Retired    []string      `json:"retired,omitempty"`
}

func (n *Node) secretStatus() secretStatus {
	s := n.self.Secrets()
	status := secretStatus{Node: n.joining.status().Node, Started: n.started(), ProcessKey: n.keyring.ProcessKey(), Retired: s.Retired}
	if s.Switched {
		status.SwitchedTo = s.Next.Fingerprint()
	}
	return status
}

func askSecretStatus(ctx context.Context, c *tls.Config, address string) (status secretStatus, err error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	err = ask(ctx, c, http.MethodGet, address, secretPath, nil, &status)
	return status, err
}

// handleRotation registers the requests of a node that rotates the secret.
func (n *Node) handleRotation(mux *http.ServeMux) {
	mux.HandleFunc("GET "+secretPath, func(w http.ResponseWriter, _ *http.Request) { reply(w, n.secretStatus(), nil) })
	mux.HandleFunc("POST "+secretPath, func(w http.ResponseWriter, r *http.Request) {
		var step secretStep
		err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxStepBytes)).Decode(&step)
		if err == nil {
			err = n.takeSecretStep(r.Context(), step, peer.AuthenticatedBy(r.TLS))
		}
		reply(w, struct{}{}, err)
	})
}

// takeSecretStep durably takes a step of a rotation. Repeating a step does no harm. proved is the
// fingerprint of the secret with which the sender has authenticated.
func (n *Node) takeSecretStep(ctx context.Context, step secretStep, proved string) error {
	if !n.started() {
		return errStarting
	}
	n.secretMu.Lock()
	defer n.secretMu.Unlock()
	s := n.self.Secrets()
	provedNext := s.Next != nil && s.Next.Fingerprint() == proved
	switch {
	case step.Step == stepAccept && !step.Secret.Valid():
		return refuse("the new secret is malformed")
	case step.Step == stepAccept && s.Current.Equal(step.Secret),
		step.Step != stepAccept && s.Next == nil && s.Current.Fingerprint() == proved:
		return nil // this node has finished the rotation before the sender has
	case step.Step == stepAccept && (!s.Switched || s.Next.Equal(step.Secret)):
		s.Next = step.Secret
	case step.Step == stepSwitch && provedNext:
		n.keyring.SetMembers(step.ProcessKeys)
		s.Switched = true
	case step.Step == stepFinish && provedNext && s.Switched:
		s = s.ReplacedBy(s.Next)
	default:
		return refuse("it takes part in another rotation")
	}
	return n.setSecrets(ctx, s)
}

// setSecrets stores s and puts it to use. The caller holds n.secretMu.
func (n *Node) setSecrets(ctx context.Context, s peer.Secrets) error {
	before := n.self.Secrets()
	if err := n.self.SetSecrets(n.dir, s); err != nil {
		return err
	}
	if err := n.keyring.Set(s); err != nil {
		return err
	}
	if !before.Current.Equal(s.Current) {
		n.log.Info("the cluster's secret is rotated")
	}
	if n.port == nil {
		return nil
	}
	if err := n.writeCertificate(); err != nil || !n.started() {
		return err // during the start this runs before etcd is opened
	}
	return n.meta.ReloadTLS(ctx, s.ServerName())
}

// writeCertificate writes the files with which etcd connects to other members.
func (n *Node) writeCertificate() error {
	cert, key, err := n.self.Secrets().Dialing().Certificate()
	if err != nil {
		return err
	}
	// etcd reads the files for each connection, so they are replaced and never seen half written.
	for name, content := range map[string][]byte{n.dir.Sub(certFile): cert, n.dir.Sub(keyFile): key} {
		if present, _ := os.ReadFile(name); bytes.Equal(present, content) {
			continue // a start on a full disk gets here before the ballast is removed
		}
		if err := os.WriteFile(name+".tmp", content, 0o600); err != nil {
			return err
		}
		if err := os.Rename(name+".tmp", name); err != nil {
			return err
		}
	}
	return nil
}

// catchUpSecret lets a starting node adopt the secret of a rotation that finished while it was down.
// That secret is either the node's --token or the one that it accepted before it went down.
func (n *Node) catchUpSecret(ctx context.Context) error {
	s := n.self.Secrets()
	var candidates []peer.Secret
	if s.Next != nil {
		candidates = append(candidates, s.Next)
	}
	switch token, err := peer.ParseToken(n.opts.Config.Token); {
	case err != nil || token.Equal(s.Current): // a node that has joined needs no token
	case s.IsRetired(token):
		n.log.Warn("ignoring --token, which is a former secret of the cluster; the node uses the one in its data directory")
	default:
		candidates = append(candidates, token)
	}
	// Waiting costs nothing if the node needs other voters of the metadata store anyway.
	needsOthers := slices.ContainsFunc(n.self.KnownMembers(), func(m etcd.Member) bool { return !m.Learner && m.Name != nodeName(n.self.Node) })
	for logged := false; len(candidates) > 0; logged = true {
		// In this order, a node that comes up between the two requests cannot be missed.
		accepted, refused := n.probeSecret(ctx)
		if err := n.adoptSecret(ctx, candidates); err != nil || accepted || refused || !needsOthers {
			return err
		}
		if !logged {
			n.log.Info("waiting for another node, to learn whether the cluster's secret was rotated")
		}
		if tick.Sleep(ctx, joinPause) != nil {
			return ctx.Err()
		}
	}
	return nil
}

// followRotation returns the periodic job that completes a rotation which other nodes have finished,
// and that tells the operator if the node is locked out.
func (n *Node) followRotation() func(context.Context) {
	var failure repeatedFailure
	return func(ctx context.Context) {
		var err error
		if next := n.self.Secrets().Next; next != nil && n.started() {
			err = n.adoptSecret(ctx, []peer.Secret{next})
		} else if !n.started() || !n.meta.Reachable() {
			if accepted, refused := n.probeSecret(ctx); refused && !accepted {
				err = errors.New("the other nodes have another secret; if it was rotated, restart this node with the new token (--token-file)")
			}
		}
		if failure.isNew(ctx, err) {
			n.log.Error("failed to authenticate to the cluster", slog.Any("error", err))
		}
	}
}

// probeSecret reports whether any other node accepts this node's secret, and whether any refuses it.
func (n *Node) probeSecret(ctx context.Context) (accepted, refused bool) {
	errs := n.askOthers(func(address string) error {
		_, err := askStatus(ctx, n.keyring.ClientTLS(), address)
		return err
	})
	return slices.Contains(errs, nil), errors.Is(errors.Join(errs...), errWrongToken)
}

// adoptSecret replaces the node's secret by the candidate that has replaced it on another node, if any.
// That node must name our secret as retired, so the token of another cluster is never adopted.
func (n *Node) adoptSecret(ctx context.Context, candidates []peer.Secret) error {
	current := n.self.Secrets().Current
	for _, candidate := range candidates {
		c, err := n.keyring.ClientTLSFor(candidate)
		if err != nil {
			return err
		}
		errs := n.askOthers(func(address string) error {
			status, err := askSecretStatus(ctx, c, address)
			if err == nil && !slices.Contains(status.Retired, current.Fingerprint()) {
				return fmt.Errorf("node %d has not retired the secret", status.Node)
			}
			return err
		})
		if slices.Contains(errs, nil) {
			return n.replaceSecret(ctx, current, candidate)
		}
	}
	return nil
}

func (n *Node) replaceSecret(ctx context.Context, old, next peer.Secret) error {
	n.secretMu.Lock()
	defer n.secretMu.Unlock()
	s := n.self.Secrets()
	if !s.Current.Equal(old) {
		return nil // the last step of the rotation has arrived meanwhile
	}
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	return n.setSecrets(ctx, s.ReplacedBy(next))
}

// askOthers calls request concurrently for the other members of the metadata store and for the
// addresses of --join, and returns the results.
func (n *Node) askOthers(request func(address string) error) []error {
	addresses := slices.Clone(n.opts.Config.Join)
	for _, m := range n.self.KnownMembers() {
		addresses = append(addresses, m.Address)
	}
	slices.Sort(addresses)
	addresses = slices.DeleteFunc(slices.Compact(addresses), func(a string) bool { return a == n.advertised() })
	errs := make([]error, len(addresses))
	var requests sync.WaitGroup
	for i, address := range addresses {
		requests.Go(func() { errs[i] = request(address) })
	}
	requests.Wait()
	return errs
}
