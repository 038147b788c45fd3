package seal

import (
	"errors"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/kv/storage/store"
)

// dropDamagedCopy reads a segment that is only a copy of versions, for VACUUM. If it is damaged, dropDamagedCopy
// deletes it and returns nil, so that it is written again from the rows. Otherwise it returns h.
func (s *Sealer) dropDamagedCopy(g *replica.Group, id segment.ID, h *segment.Header) (*segment.Header, error) {
	r, err := segment.NewReader(s.opts.Data.Reader())
	if err != nil {
		return nil, err
	}
	if err = errors.Join(r.Verify(id, h), r.Close()); !errors.Is(err, segment.ErrCorrupt) && store.Damage(err) == nil {
		return h, err
	}
	delete(s.headers, id)
	return nil, segment.Delete(s.opts.Data, g.Local().Apply, id)
}
