package writebuf

import (
	"context"
	"slices"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/schema"
)

// Encode appends the writes to a table in some groups, as the current statement sees them. They must
// be the end of the message.
func (s *Set) Encode(w *wire.Writer, tbl Table, groups []*route.Group) (err error) {
	var updates []*indexUpdate
	for _, buf := range s.Buffers {
		if !buf.isIn(groups) {
			continue
		}
		var u *indexUpdate
		if s.bytes >= SiteIndexBytes && s.Refuse == nil { // a borrower's updates would mix with those of its origin
			u, err = buf.nextIndexUpdate(tbl)
		}
		if u != nil {
			updates = append(updates, u)
		} else if err == nil {
			w.Bool(true)
			err = buf.writeSeen(w, tbl.Storage)
		}
		if err != nil {
			return err
		}
	}
	w.Bool(false)
	if len(updates) > 0 { // an earlier release expects the message to end here
		wire.WriteList(w, updates, func(u *indexUpdate) { u.write(w) })
	}
	return nil
}

func (buf *Buffer) isIn(groups []*route.Group) bool {
	return slices.ContainsFunc(groups, func(g *route.Group) bool { return g.ID() == buf.Group.ID() })
}

// Received is a site's copy of the writes that Set.Encode has sent.
type Received struct {
	set    Set
	table  Table
	router *route.Router
	// updates came with the message, and indexes are those that they have been applied to.
	updates []*indexUpdate
	indexes []*siteIndex
}

// Decode reads what Set.Encode has written, to the end of the message. The caller calls Apply before
// it reads the writes, and Close afterwards.
func (e *Env) Decode(r *wire.Reader, txn replica.TxnID, router *route.Router) (*Received, error) {
	in := &Received{set: e.NewSet(txn), router: router}
	for r.Bool() {
		in.set.Add(router.Group(route.ReadGroupID(r)), false).readSeen(r)
	}
	if rest := r.Rest(); len(rest) > 0 && r.Err() == nil {
		r = wire.NewReader(rest)
		in.updates = wire.ReadList(r, func() *indexUpdate { return readIndexUpdate(r) })
		if len(in.updates) == 0 {
			r.Fail("no updates")
		}
	}
	return in, r.Done()
}

// Apply brings the site's indexes up to date. It returns ErrNoSiteIndex if the coordinator has to
// send all writes again.
func (in *Received) Apply(ctx context.Context, tbl Table) error {
	in.table = tbl
	for _, u := range in.updates {
		if err := in.applyIndexUpdate(ctx, u); err != nil {
			return err
		}
	}
	return nil
}

// Views returns the writes.
func (in *Received) Views(ctx context.Context) (Views, error) { return in.set.Views(ctx, in.table) }

// Close releases the writes. The site keeps its indexes for the transaction's next scan.
func (in *Received) Close() {
	for _, x := range in.indexes {
		in.set.env.siteIndexes.release(x)
	}
	in.indexes = nil
	in.set.Close()
}

// writeSeen appends the chunks that the statement sees. Those that are staged go by their number,
// since the site has them in its store. Those without writes to the table go empty.
func (buf *Buffer) writeSeen(w *wire.Writer, storage schema.TableID) error {
	if err := buf.Wait(); err != nil {
		return txnerr.FromGroup(err)
	}
	chunks := buf.chunks[:buf.Seen.chunk]
	if buf.Seen.offset > 0 {
		chunks = buf.chunks[:buf.Seen.chunk+1]
	}
	w.Uint(uint64(buf.Group.ID()))
	w.Len(buf.Seen.offset)
	w.Len(len(chunks))
	for i, chunk := range chunks {
		p := extent{chunk: chunk, ws: chunk.ws.Bytes()}
		if i == buf.Seen.chunk {
			if p.end = buf.Seen.offset; !chunk.off {
				p.ws = p.ws[:p.end]
			}
		}
		if err := p.find(storage); err != nil {
			return err
		}
		wire.WriteList(w, p.blocks, func(b block) {
			route.WriteShardID(w, b.shard)
			w.Len(b.offset)
		})
		if len(p.blocks) == 0 {
			p.ws = nil
		}
		w.Bytes(p.ws)
	}
	return nil
}

// readSeen reads what writeSeen has written after the group's ID.
func (buf *Buffer) readSeen(r *wire.Reader) {
	position := func() int { return int(r.UintMax(replica.MaxChunk)) }
	buf.Seen.offset = position()
	buf.chunks = wire.ReadList(r, func() *chunk {
		p := &chunk{blocks: append([]block{}, wire.ReadList(r, func() block { return block{route.ReadShardID(r), position()} })...)}
		ws := r.Bytes()
		if p.off = len(ws) == 0; !p.off {
			if err := p.ws.Load(ws); err != nil || slices.ContainsFunc(p.blocks, func(b block) bool { return b.offset >= len(ws) }) {
				r.Fail("invalid write set")
			}
		}
		return p
	})
	if buf.Seen.chunk = len(buf.chunks); buf.Seen.offset > 0 {
		buf.Seen.chunk--
		if buf.Seen.chunk < 0 || !buf.chunks[buf.Seen.chunk].off && buf.chunks[buf.Seen.chunk].ws.Len() != buf.Seen.offset {
			r.Fail("invalid position in the writes")
		}
	}
}
