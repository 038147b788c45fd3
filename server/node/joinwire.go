package node

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// The requests by which a cluster is founded and joined. They are JSON over HTTPS on the RPC port.
// A refusal has the status 409 and is final; any other failure may be retried.
const (
	statusPath = "/fasti/status" // returns a nodeStatus
	joinPath   = "/fasti/join"   // takes an application and returns a joinGrant
	initPath   = "/fasti/init"   // returns an initResult

	// levelHeader is in every answer, except those of the releases that have no levels.
	levelHeader = "Fasti-Level"

	// statusTimeout bounds a request for the status, joinTimeout the other two.
	statusTimeout, joinTimeout = 3 * time.Second, 30 * time.Second
	maxAnswerBytes             = 64 << 10
)

// nodeStatus says whether a node belongs to a cluster.
type nodeStatus struct {
	// Process is random. It lets a node recognize itself among the addresses of --join.
	Process string `json:"process"`
	// Node is 0 while the node waits for a cluster.
	Node schema.NodeID `json:"node"`
	// Founding is set while the node checks whether it may found a cluster.
	Founding bool `json:"founding,omitempty"`
}

// application is the request of a node that wants to join.
type application struct {
	Levels  cluster.Levels `json:"levels"`
	Address string         `json:"address"` // where others reach it
	Data    bool           `json:"data"`
	Meta    bool           `json:"meta"`
	Replace schema.NodeID  `json:"replace,omitempty"` // the lost node whose place it takes
	// ReplaceSelf asks to replace the node that has the same address, if there is one.
	ReplaceSelf bool `json:"replace_self,omitempty"`
	// Ephemeral marks a gateway without a data directory.
	Ephemeral bool `json:"ephemeral,omitempty"`
	// HoldsLevel says that the node runs with --hold-level.
	HoldsLevel bool `json:"holds_level,omitempty"`
}

// joinGrant is the answer to an application.
type joinGrant struct {
	Node    schema.NodeID `json:"node"`
	Members []etcd.Member `json:"members"`
	// Retired lets the new node vouch for the secret to a node that has missed a rotation.
	Retired []string `json:"retired,omitempty"`
	// DecoyKey is the cluster's datadir.Identity.DecoyKey. It is nil while that is the current secret.
	DecoyKey []byte `json:"decoy_key,omitempty"`
}

// initResult is the answer to fasti init.
type initResult struct {
	// Founded is false if the cluster existed before.
	Founded bool `json:"founded"`
}

// errWrongToken means that the other side's certificate was not made from our secret.
var errWrongToken = errors.New("the token (--token or --token-file) is not the one that this node has")

func askStatus(ctx context.Context, c *tls.Config, address string) (status nodeStatus, err error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	err = ask(ctx, c, http.MethodGet, address, statusPath, nil, &status)
	return status, err
}

// ask sends one request to a node and decodes its answer.
func ask(ctx context.Context, c *tls.Config, method, address, path string, request, answer any) error {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, method, "https://"+address+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	// This transport ignores HTTPS_PROXY, unlike the default one.
	resp, err := (&http.Transport{TLSClientConfig: c, DisableKeepAlives: true}).RoundTrip(req)
	if errors.As(err, new(*tls.CertificateVerificationError)) {
		return errWrongToken
	} else if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err = io.ReadAll(io.LimitReader(resp.Body, maxAnswerBytes))
	switch text := strings.TrimSpace(string(body)); {
	case err != nil:
		return err
	case resp.Header.Get(levelHeader) == "":
		return errors.New("it runs an older release; upgrade it first")
	case resp.StatusCode == http.StatusConflict:
		return refuse("%s", text)
	case resp.StatusCode != http.StatusOK:
		return errors.New(text)
	}
	return json.Unmarshal(body, answer)
}

// reply answers a request of ask.
func reply(w http.ResponseWriter, answer any, err error) {
	w.Header().Set(levelHeader, strconv.Itoa(cluster.MaxLevel))
	switch {
	case isRefusal(err):
		http.Error(w, err.Error(), http.StatusConflict)
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	default:
		_ = json.NewEncoder(w).Encode(answer) // if this fails, the other side asks again
	}
}
