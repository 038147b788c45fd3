package manager

import (
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/meta/schema"
)

// Horizon promises that no transaction will ever use a timestamp below All, except to read the storages
// in Tables, which have lower bounds of their own. A copy shares the map.
type Horizon struct {
	All    schema.Timestamp
	Tables map[schema.TableID]schema.Timestamp
}

// Of returns the timestamp below which nobody reads a storage. The storage 0 stands for any.
func (h Horizon) Of(storage schema.TableID) schema.Timestamp {
	lowest := h.All
	if at, isHeld := h.Tables[storage]; isHeld {
		return min(lowest, at)
	}
	if storage == 0 {
		for _, at := range h.Tables {
			lowest = min(lowest, at)
		}
	}
	return lowest
}

// Hold lowers the horizon of one storage.
func (h *Horizon) Hold(storage schema.TableID, at schema.Timestamp) {
	if at >= h.Of(storage) {
		return
	}
	if h.Tables == nil {
		h.Tables = map[schema.TableID]schema.Timestamp{}
	}
	h.Tables[storage] = at
}

// include lowers h so that it also holds for the transactions that other describes.
func (h *Horizon) include(other Horizon) {
	h.All = min(h.All, other.All)
	for storage, at := range other.Tables {
		h.Hold(storage, at)
	}
}

// writeTables ends a message with h.Tables. It writes nothing if there are none.
func (h Horizon) writeTables(w *wire.Writer) {
	if len(h.Tables) == 0 {
		return
	}
	w.Len(len(h.Tables))
	for storage, at := range h.Tables {
		w.Uint(uint64(storage))
		w.Uint(uint64(at))
	}
}

// readTables reads the rest of a message. h.All must be set.
func (h *Horizon) readTables(message *wire.Reader) {
	rest := message.Rest()
	if len(rest) == 0 {
		return
	}
	r := wire.NewReader(rest)
	count := r.Len()
	for range count {
		h.Hold(route.ReadTableID(r), route.ReadTimestamp(r))
	}
	if count == 0 || r.Done() != nil {
		message.Fail("malformed horizons of tables")
	}
}
