package move

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// The Mover calls these methods at the leaders. Each request begins with the ID of the move.
const (
	methodBegin    = "move.begin"
	methodExport   = "move.export"
	methodRead     = "move.read"
	methodReceive  = "move.receive"
	methodClose    = "move.close"
	methodInstall  = "move.install"
	methodActivate = "move.activate"
	methodEnd      = "move.end"
	methodCount    = "move.count"

	// Merges use these in place of an export.
	methodReadRows     = "merge.rows"
	methodReadEntries  = "merge.entries"
	methodCloseSources = "merge.close"

	methodMeasureKeys = "close.measure"
)

// exportIdle is how long a node keeps an export that nobody reads. Its snapshot holds disk space.
const exportIdle = 30 * time.Second

var errNoExport = fmt.Errorf("%w: the source's leader has changed", replica.ErrMoveStep)

func method(name string) route.Method { return route.Method{Name: name, Repeatable: true} }

// server carries out the steps of moves in the groups that a node leads.
type server struct {
	opts *Options

	mu sync.Mutex
	// exports is keyed by the IDs of moves, of which a manager runs maxConcurrent. Those of earlier moves expire. It is nil after close.
	exports map[schema.Timestamp]*export
}

// export is a replica.Export with its last page, for a request that is repeated.
type export struct {
	// turn holds a token while the following fields are used.
	turn chan struct{}
	// Export is nil before the first request, and once isOver is set.
	*replica.Export
	isOver bool
	// isClosed says that the shards take no more writes.
	isClosed bool
	pages    uint64
	last     replica.Page
	idle     *time.Timer
	// begun is when the work on the last page began.
	begun time.Time
}

// step is the request of a method. Each method uses some of the fields.
type step struct {
	id     schema.Timestamp
	phase  replica.MovePhase
	shards []schema.ShardID
	token  [2]uint64
	page   uint64
	at     schema.Timestamp
	keep   bool
	data   []byte
}

func (s *step) write(w *wire.Writer) {
	for _, n := range []uint64{uint64(s.id), uint64(s.phase), s.token[0], s.token[1], s.page, uint64(s.at)} {
		w.Uint(n)
	}
	route.WriteShardIDs(w, s.shards)
	w.Bool(s.keep)
	w.Bytes(s.data)
}

func readStep(r *wire.Reader) *step {
	return &step{
		id: route.ReadTimestamp(r), phase: replica.MovePhase(r.UintMax(math.MaxUint8)), token: [2]uint64{r.Uint(), r.Uint()},
		page: r.Uint(), at: route.ReadTimestamp(r), shards: route.ReadShardIDs(r), keep: r.Bool(), data: r.Bytes(),
	}
}

// serve registers the handlers, and returns the functions that remove them.
func (s *server) serve() (remove []func()) {
	for _, name := range []string{
		methodBegin, methodExport, methodRead, methodReceive, methodClose, methodInstall, methodActivate, methodEnd,
		methodCount, methodReadRows, methodReadEntries, methodCloseSources, methodMeasureKeys,
	} {
		remove = append(remove, s.opts.Router.Handle(method(name), func(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
			request := readStep(in)
			if err := in.Done(); err != nil {
				return err
			}
			return s.run(ctx, g, name, request, out)
		}))
	}
	return remove
}

func (s *server) run(ctx context.Context, g *replica.Group, name string, r *step, out *wire.Writer) error {
	switch name {
	case methodBegin:
		return g.Mover().Begin(ctx, &replica.Move{ID: r.id, Phase: r.phase, Shards: r.shards})
	case methodReceive:
		return g.Mover().ReceivePage(ctx, r.id, r.page, r.data)
	case methodInstall:
		return g.Mover().Install(ctx, r.id, r.at, r.page, r.data)
	case methodActivate:
		return g.Mover().Activate(ctx, r.id)
	case methodEnd:
		defer s.expire(r.id)
		return g.Mover().End(ctx, r.id, r.keep, r.at)
	case methodCount:
		return s.countRows(ctx, g, r, out)
	case methodReadRows:
		return s.readSources(ctx, g, keys.KindRow, r, out)
	case methodReadEntries:
		return s.readSources(ctx, g, keys.KindIndex, r, out)
	case methodMeasureKeys:
		return s.measureKeys(ctx, g, r, out)
	case methodCloseSources:
		commits, err := g.Mover().CloseShards(ctx, r.id)
		for _, ts := range commits {
			out.Uint(uint64(ts))
		}
		return err
	}
	return s.runExport(ctx, g, name, r, out)
}

// runExport takes a step that needs the export of a move.
func (s *server) runExport(ctx context.Context, g *replica.Group, name string, r *step, out *wire.Writer) (err error) {
	x := s.findExport(r.id, name == methodExport)
	if x == nil {
		return errNoExport
	}
	select {
	case x.turn <- struct{}{}:
		defer func() { <-x.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if x.isClosed = x.isClosed || name == methodClose; x.isClosed {
		x.idle.Reset(switchTimeout) // by then the manager has switched or given up
	} else {
		x.idle.Reset(exportIdle)
	}
	switch {
	case x.isOver:
		return errNoExport
	case name == methodExport:
		if x.Export == nil {
			if x.Export, err = g.Mover().Export(ctx, r.id, replica.ExportOptions{PageBytes: s.opts.ExportBytes, Codec: s.codecOf}); err != nil {
				s.drop(r.id, x)
				return err
			}
		}
		out.Uint(x.Token[0])
		out.Uint(x.Token[1])
		return nil
	// Pages of two exports do not fit together, because the rows may have been packed in between.
	case x.Export == nil || x.Token != r.token:
		return errNoExport
	case name == methodRead:
		return s.read(ctx, r.id, x, r.page, out)
	}
	summary, err := x.CloseShards(ctx)
	out.Bytes(summary)
	return err
}

// findExport returns the export of a move, or nil. With mayAdd it adds one.
func (s *server) findExport(id schema.Timestamp, mayAdd bool) *export {
	s.mu.Lock()
	defer s.mu.Unlock()
	if mayAdd && s.exports != nil && s.exports[id] == nil {
		s.exports[id] = &export{turn: make(chan struct{}, 1), idle: time.AfterFunc(exportIdle, func() { s.expire(id) })}
	}
	return s.exports[id]
}

// scan calls f with a scanner for r.shards, which belong to one table. It reads at r.at, or at a new
// timestamp if that is 0. draft is as for Mover.measureKeys.
func (s *server) scan(ctx context.Context, g *replica.Group, r *step, draft []byte, f func(*mvcc.Scanner, *mvcc.Codec, schema.Timestamp) error) (err error) {
	if len(r.shards) == 0 {
		return replica.ErrMoveStep
	}
	read, err := s.opts.DB.ReadGroup(ctx, g.ID())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, read.End()) }()
	var codec *mvcc.Codec
	if len(draft) > 0 {
		codec, err = draftCodec(draft)
	} else {
		codec, err = s.codecOf(ctx, r.shards[0].Table)
	}
	if err != nil {
		return err
	}
	at := cmp.Or(r.at, read.Timestamp)
	scanner, err := mvcc.NewScanner(read.Snapshot, codec, at, true)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, scanner.Close()) }()
	return f(scanner, codec, at)
}

// codecOf returns a codec that has every column of the rows that were committed before the call.
func (s *server) codecOf(ctx context.Context, storage schema.TableID) (*mvcc.Codec, error) {
	if err := s.opts.DB.Sync(ctx); err != nil {
		return nil, err
	}
	t := s.opts.Table(storage)
	if t == nil {
		return nil, errTableGone
	}
	codec, err := mvcc.NewCodec(t)
	if err != nil || !codec.Packs() {
		return codec, err
	}
	return mvcc.NewCodec(layout.WithDroppedColumns(t))
}

func (s *server) read(ctx context.Context, id schema.Timestamp, x *export, page uint64, out *wire.Writer) (err error) {
	if page == x.pages {
		if x.last.MayRest { // the target's replicas have worked on the last page too
			s.opts.DB.Admission().Rest(ctx, time.Since(x.begun))
		}
		x.begun = time.Now()
		if x.last, err = x.Next(ctx); err != nil {
			s.drop(id, x)
			return err
		}
		x.pages++
	}
	if page+1 != x.pages {
		return fmt.Errorf("%w: page %d is not the current one", replica.ErrMoveStep, page)
	}
	out.Bytes(x.last.Pairs)
	out.Int(int64(x.last.Shards))
	out.Bool(x.last.CaughtUp)
	return nil
}

// drop closes an export. The caller has its turn.
func (s *server) drop(id schema.Timestamp, x *export) {
	if x.idle.Stop(); x.Export != nil {
		_ = x.Close() // it only repeats the error of a read
	}
	x.Export, x.isOver = nil, true
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.exports[id] == x {
		delete(s.exports, id)
	}
}

// expire closes the export of a move, if this node has it.
func (s *server) expire(id schema.Timestamp) {
	if x := s.findExport(id, false); x != nil {
		x.turn <- struct{}{}
		defer func() { <-x.turn }()
		s.drop(id, x)
	}
}

func (s *server) close() {
	s.mu.Lock()
	exports := s.exports
	s.exports = nil
	s.mu.Unlock()
	for id, x := range exports {
		x.turn <- struct{}{}
		s.drop(id, x)
		<-x.turn
	}
}
