package feed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// A Reader holds about readerBytes of records, but at least one piece for each group.
	readerBytes, maxPageBytes = 16 << 20, 1 << 20
	// maxCalls bounds the groups that are asked at once.
	maxCalls = 32
	// These bound the pause of a Reader without a backlog, for each pollGroups groups.
	minPause, maxPause, pollGroups = 5 * time.Millisecond, 100 * time.Millisecond, 16
)

// Record is a record with the positions of its transaction.
type Record struct {
	// The transaction has the positions from Begin to End, which is its commit timestamp. Its commit message
	// has End - 1. Last is the position of the record's last change.
	Begin, Last, End schema.Timestamp
	Data             []byte
}

// EndsTransaction reports whether the record is the last of its transaction.
func (r *Record) EndsTransaction() bool { return r.Last+replica.FeedFrame == r.End }

// Reader returns the records of all databases after a position. One goroutine uses it.
type Reader struct {
	h        *Handle
	position schema.Timestamp
	// boundary is the last position that has been reached and belongs to no unfinished transaction.
	boundary schema.Timestamp
	// cursors has one for each group that may have a record up to the timestamp now.
	cursors []*cursor
	now     schema.Timestamp
	// partial has the pieces of an unfinished record.
	partial []byte
	pause   time.Duration
}

// cursor has the unread part of a group's last page.
type cursor struct {
	group schema.GroupID
	replica.FeedPage
}

// earliest returns a timestamp at or below that of the group's next piece.
func (c *cursor) earliest() schema.Timestamp {
	if len(c.Pieces) > 0 {
		return c.Pieces[0].Commit
	}
	return c.Next.Commit
}

// NewReader returns a Reader of the commits after a position, or after that of the slot if that is later.
func (h *Handle) NewReader(after schema.Timestamp) *Reader {
	return &Reader{h: h, position: min(max(after, h.Slot().Position), math.MaxInt64), boundary: h.Slot().Position}
}

// Position returns the timestamp up to which Read has returned all records.
func (r *Reader) Position() schema.Timestamp { return min(r.position, r.now) }

// Boundary is like Position, which may lie just before the next commit. Boundary stays outside that transaction,
// so a consumer may add a little to it without skipping the transaction.
func (r *Reader) Boundary() schema.Timestamp { return r.boundary }

// Pause returns how long to wait before the next Read. Without a backlog, a short pause lets many commits share
// one round of calls, and it grows while nothing comes.
func (r *Reader) Pause() time.Duration { return r.pause * time.Duration(1+len(r.cursors)/pollGroups) }

// Read appends the next records. It appends none only if it has returned all that had committed before
// the call. After an error other than ErrNotHeld or a *LostError, a group or the metadata is unavailable or
// damaged, and Read may be called again.
func (r *Reader) Read(ctx context.Context, dst []Record) ([]Record, error) {
	r.pause = min(max(2*r.pause, minPause), maxPause)
	for before := len(dst); ; {
		if err := r.fetch(ctx); err != nil {
			return dst, err
		}
		dst = r.merge(dst)
		hasBacklog := r.position < r.now
		if !hasBacklog {
			r.boundary = r.now
		}
		switch {
		case len(dst) == before && hasBacklog:
			continue
		case hasBacklog:
			r.pause = 0
		case len(dst) > before:
			r.pause = minPause
		}
		return dst, nil
	}
}

// merge appends records until some group has to be asked again.
func (r *Reader) merge(dst []Record) []Record {
	for {
		c := r.cursors[0]
		for _, other := range r.cursors[1:] {
			// Only one group has the records of a commit.
			if a, b := other.earliest(), c.earliest(); a < b || a == b && len(other.Pieces) > 0 {
				c = other
			}
		}
		if r.position = max(r.position, c.earliest()-1); len(c.Pieces) == 0 {
			return dst
		}
		p := c.Pieces[0]
		if c.Pieces = c.Pieces[1:]; r.partial != nil || !p.Key.IsLastPiece() {
			if r.partial = append(r.partial, p.Data...); !p.Key.IsLastPiece() {
				continue
			}
			p.Data, r.partial = r.partial, nil
		}
		begin := p.Commit - replica.FeedFrame - schema.Timestamp(p.Changes)
		dst = append(dst, Record{begin, begin + schema.Timestamp(p.Key.LastChange()), p.Commit, p.Data})
		if dst[len(dst)-1].EndsTransaction() {
			r.boundary = p.Commit
		}
	}
}

// fetch takes a new timestamp, and reads a page of each group that holds up the merging.
func (r *Reader) fetch(ctx context.Context) error {
	o := &r.h.s.opts
	now, rev, err := o.Oracle.Now(ctx, 1)
	if err != nil {
		return err
	}
	view, err := o.Cluster.WaitRev(ctx, rev)
	if err != nil {
		return err
	}
	if err := r.followGroups(ctx, view); err != nil {
		return err
	}
	// While one group has a backlog, those that are known to have nothing before its end are left alone.
	hasBacklog := slices.ContainsFunc(r.cursors, func(c *cursor) bool { return len(c.Pieces) == 0 && c.Next.Key != 0 && c.Next.Commit-1 <= r.position })
	var all errgroup.Group
	all.SetLimit(maxCalls)
	for _, c := range r.cursors {
		if len(c.Pieces) == 0 && (!hasBacklog || c.Next.Key != 0) {
			all.Go(func() error {
				return c.read(ctx, o.Router.Group(c.group), now, min(readerBytes/len(r.cursors), maxPageBytes))
			})
		}
	}
	if r.now, err = now, all.Wait(); errors.As(err, new(*LostError)) {
		return cmp.Or(r.h.Confirm(ctx, 0), err) // the slot has the reason
	}
	return err
}

// followGroups adds cursors for new groups, and removes those of groups that are gone.
func (r *Reader) followGroups(ctx context.Context, view *cluster.View) error {
	isGone := func(c *cursor) bool { return view.Group(c.group) == nil }
	// A group is removed only when it has no records. Those were all read, unless the slot is lost (F4).
	if r.cursors == nil || slices.ContainsFunc(r.cursors, isGone) {
		if err := r.h.Confirm(ctx, 0); err != nil {
			return err
		}
	}
	r.cursors = slices.DeleteFunc(r.cursors, isGone)
	for _, g := range view.Groups() {
		if g.ID != schema.SystemGroup && !slices.ContainsFunc(r.cursors, func(c *cursor) bool { return c.group == g.ID }) {
			r.cursors = append(r.cursors, &cursor{g.ID, replica.FeedPage{Next: replica.FeedAfter(r.position)}})
		}
	}
	return nil
}

func (c *cursor) read(ctx context.Context, g *route.Group, upTo schema.Timestamp, size int) (err error) {
	var page replica.FeedPage
	local := g.Local()
	if local != nil {
		page, err = local.Feed().Read(ctx, c.Next, upTo, size)
	}
	if local == nil || g.Moved(err) {
		err = g.Call(ctx, route.Reading(methodRead), func(w *wire.Writer) {
			writePosition(w, c.Next)
			w.Uint(uint64(upTo))
			w.Len(size)
		}, func(r *wire.Reader) { page = readPage(r) })
	}
	switch {
	case err != nil:
		return fmt.Errorf("read the changes of group %d: %w", c.group, err)
	case page.IsTrimmed:
		return &LostError{"some of its changes have been deleted"}
	}
	c.FeedPage = page
	return nil
}

func serveRead(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	from, upTo, size := readPosition(in), route.ReadTimestamp(in), int(in.UintMax(maxPageBytes))
	if err := in.Done(); err != nil {
		return err
	}
	page, err := g.Feed().Read(ctx, from, upTo, size)
	writePage(out, page)
	return err
}

func writePosition(w *wire.Writer, p replica.FeedPosition) {
	w.Uint(uint64(p.Commit))
	w.Uint(uint64(p.Key))
}

func readPosition(r *wire.Reader) replica.FeedPosition {
	return replica.FeedPosition{Commit: route.ReadTimestamp(r), Key: mvcc.RecordKey(r.Uint())}
}

func writePage(w *wire.Writer, page replica.FeedPage) {
	w.Bool(page.IsTrimmed)
	writePosition(w, page.Next)
	wire.WriteList(w, page.Pieces, func(p replica.FeedPiece) {
		writePosition(w, p.FeedPosition)
		w.Uint(uint64(p.Changes))
		w.Bytes(p.Data)
	})
}

func readPage(r *wire.Reader) replica.FeedPage {
	return replica.FeedPage{IsTrimmed: r.Bool(), Next: readPosition(r), Pieces: wire.ReadList(r, func() replica.FeedPiece {
		return replica.FeedPiece{FeedPosition: readPosition(r), Changes: uint32(r.UintMax(mvcc.MaxChanges)), Data: r.Bytes()}
	})}
}
