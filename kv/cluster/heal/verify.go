package heal

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// methodVerify makes a node read its files of a group. The request is a verifyRequest as JSON, and
	// the call succeeds if they are sound.
	methodVerify = "heal.verify"
	// findCopiesEvery is the pause between two searches for sound copies, and verifyTimeout limits the
	// reading of one.
	findCopiesEvery, verifyTimeout = time.Second, time.Hour
)

type verifyRequest struct {
	Group   schema.GroupID `json:"group"`
	Replica uint64         `json:"replica"`
}

// findSoundCopies has another voter verify its files for each damaged replica that lacks a sound copy.
func (h *Healer) findSoundCopies(ctx context.Context) {
	list := h.Health().Damaged
	if len(list) == 0 {
		return
	}
	view := h.opts.Cluster.View()
	peers := h.askPeers(ctx, view)
	for _, d := range list {
		g := view.Group(d.Group)
		if g == nil {
			continue
		}
		candidates := slices.DeleteFunc(slices.Clone(g.Replicas), func(r cluster.Replica) bool { return !r.Voter() || peers.fault(r.Node, g.ID) >= damaged })
		if slices.ContainsFunc(candidates, func(r cluster.Replica) bool { return r.ID == d.SoundCopy }) {
			continue
		}
		var sound uint64
		if i := slices.IndexFunc(candidates, func(r cluster.Replica) bool { return h.verify(ctx, g.ID, r) == nil }); i >= 0 {
			sound = candidates[i].ID
		}
		h.mu.Lock()
		h.soundCopies[g.ID] = sound
		h.mu.Unlock()
	}
}

func (h *Healer) verify(ctx context.Context, group schema.GroupID, r cluster.Replica) error {
	ctx, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()
	request, err := json.Marshal(verifyRequest{group, r.ID})
	if err == nil {
		_, err = h.opts.Network.Call(ctx, r.Node, methodVerify, request)
	}
	return err
}

func (h *Healer) serveVerify(ctx context.Context, request []byte) ([]byte, error) {
	var r verifyRequest
	if err := json.Unmarshal(request, &r); err != nil {
		return nil, err
	}
	if err := h.opts.Data.Verify(ctx, store.GroupRange{First: r.Group, Last: r.Group}); err != nil {
		return nil, err
	}
	if g := h.opts.Host.Group(r.Group); g == nil || g.Replica() != r.Replica || h.opts.Host.Damaged()[r.Group] != 0 {
		return nil, fmt.Errorf("this node has no sound replica of group %d", r.Group)
	}
	return nil, nil
}
