package replica

import (
	"context"
	"encoding/binary"

	"github.com/dejaq/fasti/kv/storage/rowstore"
	"github.com/dejaq/fasti/meta/schema"
)

// ForgetPast makes the group refuse reads of a storage's past below a timestamp, as if it had collected
// those versions.
func (g *Group) ForgetPast(ctx context.Context, storage schema.TableID, below schema.Timestamp) error {
	l, err := g.current(ctx)
	if err != nil {
		return err
	}
	_, err = l.submit(ctx, cmdForget, 4+8, func(b []byte) []byte {
		return appendTS(binary.LittleEndian.AppendUint32(b, uint32(storage)), below)
	})
	return err
}

// forgetPast applies a cmdForget.
func (m *machine) forgetPast(body []byte) error {
	r := reader{b: body}
	storage, below := schema.TableID(r.uint32()), r.ts()
	if err := r.done(); err != nil {
		return err
	}
	return m.rows.ForgetPast(0, storage, below)
}

// movesEnded is the storage whose Forgot is the horizon at which the last move or merge has ended. An older
// reader may look for shards that have left. Raising Forgot of their own table would end its history.
const movesEnded = rowstore.MovesEnded

// IsCollected reports whether a storage may have lost versions that were visible at ts. The storage 0
// stands for all. The group's horizon passes a reader that holds only some tables (Horizons.Kept).
func (g *Group) IsCollected(storage schema.TableID, ts schema.Timestamp) bool {
	// A reader from before the end of the last move may look for shards that have left the group.
	return ts < g.Horizon() && (storage == 0 || ts < g.Forgot(storage) || ts < g.Forgot(movesEnded))
}
