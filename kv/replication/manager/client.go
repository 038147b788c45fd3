package manager

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// BeatEvery is how often a coordinator should call Heartbeat.Tick.
	BeatEvery = 100 * time.Millisecond
	// idleBeat is the longest pause between two beats.
	idleBeat = 500 * time.Millisecond
)

// Client uses the manager, wherever it runs. It is safe for concurrent use.
type Client struct {
	router   *route.Router
	system   *route.Group
	registry Registry
	suspects suspects
}

// NewClient returns the client of a node.
func NewClient(router *route.Router, registry Registry) *Client {
	c := &Client{router: router, system: router.Group(schema.SystemGroup), registry: registry}
	c.suspects.init(c.Waits)
	return c
}

// Beat is the manager's answer to a heartbeat.
type Beat struct {
	// Safepoint is 0 while the manager has not heard from every coordinator.
	Safepoint Horizon
	// Highest is below every timestamp that will be handed out from now on.
	Highest schema.Timestamp
	// Term is that of the system group, in which advisory locks live.
	Term uint64
}

// Heartbeat reports the horizon of one coordinator. It is safe for concurrent use.
type Heartbeat struct {
	client *Client
	from   live.Coordinator
	last   atomic.Pointer[sentBeat]
}

type sentBeat struct {
	horizon schema.Timestamp
	at      time.Time
	answer  Beat
}

// Heartbeat returns the heartbeat of a coordinator.
func (c *Client) Heartbeat(from live.Coordinator) *Heartbeat {
	h := &Heartbeat{client: c, from: from}
	h.last.Store(&sentBeat{})
	return h
}

// Tick is Send, except that it repeats the last answer while the cluster is idle.
func (h *Heartbeat) Tick(ctx context.Context, horizon Horizon) (Beat, error) {
	last := h.last.Load()
	if horizon.All == last.horizon && last.answer.Safepoint.Of(0) == horizon.All && time.Since(last.at) < idleBeat {
		return last.answer, nil
	}
	return h.Send(ctx, horizon)
}

// Send reports that no transaction of the coordinator will ever use a timestamp below horizon.
func (h *Heartbeat) Send(ctx context.Context, horizon Horizon) (b Beat, err error) {
	err = h.client.system.Call(ctx, route.Reading(methodBeat), func(w *wire.Writer) {
		w.Uint(uint64(h.from.Node))
		w.Uint(h.from.Epoch)
		w.Uint(uint64(horizon.All))
		horizon.writeTables(w)
	}, func(r *wire.Reader) {
		b = Beat{Horizon{All: route.ReadTimestamp(r)}, route.ReadTimestamp(r), r.Uint()}
		b.Safepoint.readTables(r)
	})
	if err == nil {
		h.last.Store(&sentBeat{horizon.All, time.Now(), b})
	}
	return b, err
}
