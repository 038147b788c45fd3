package replica

import (
	"bytes"
	"encoding/binary"
	"errors"
	"log/slog"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/meta/schema"
)

// Gaps are those of the data store.
func (h *Host) Gaps() *mvcc.Gaps { return h.gaps }

func (h *Host) newGaps() {
	var deleted *mvcc.Gaps
	h.gaps = mvcc.NewGaps(func(from, to []byte) { h.look(h.gaps, from, to, h.findGap) })
	findDeleted := func(from, to []byte) error {
		end, since, err := mvcc.FindDeleted(h.opts.Data.Reader(), from, to)
		deleted.SeenDeleted(from, to, end, since)
		return err
	}
	deleted = h.gaps.TrackDeleted(func(from, to []byte) { h.look(deleted, from, to, findDeleted) })
}

// look serves a reader that suspects one of some gaps. The group's applier begins the watch between two
// entries, and another goroutine calls find, for one range at a time.
func (h *Host) look(gaps *mvcc.Gaps, from, to []byte, find func(from, to []byte) error) {
	g := h.Group(schema.GroupID(binary.BigEndian.Uint32(from)))
	if g == nil || !g.looking.CompareAndSwap(false, true) {
		return
	}
	g.applyq.ask(func() {
		g.m.journal.Lock() // the directory stores versions too
		gaps.Watch(from, to)
		g.m.journal.Unlock()
		h.wg.Go(func() {
			defer g.looking.Store(false)
			if err := find(from, to); err != nil {
				h.logger.Warn("failed to scan for deleted key ranges", slog.Uint64("group", uint64(g.id)), slog.Any("error", err))
			}
		})
	})
}

// findGap finds the first key in [from, to), which is watched.
func (h *Host) findGap(from, to []byte) error {
	end := from
	it, err := h.opts.Data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
	if err == nil {
		found := it.First()
		if err = it.Error(); err == nil {
			end = to
		}
		if found {
			end = keys.AppendEnd(bytes.Clone(it.Key()[:len(it.Key())-keys.VersionLen]))
		}
		err = errors.Join(err, it.Close())
	}
	h.gaps.Seen(from, to, end)
	return err
}
