package route

import (
	"context"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
)

// serve registers the other end of each operation in group.go.
func (r *Router) serve() {
	r.remove = []func(){
		r.opts.Mux.Handle(methodLeader, r.serveLeader),
		r.opts.Mux.Handle(methodMixed+BundleSuffix, serveBundle(r.serveNamed)),
		r.Handle(once(methodCommit), serveCommit),
		r.Handle(once(methodCommitOn), serveCommitOnBasis),
		r.Handle(once(methodCommitReferring), serveCommitReferring),
		r.Handle(Reading(methodReferences), serveReferences),
		r.Handle(repeatable(methodPrepare), servePrepare),
		r.Handle(once(methodDecide), serveDecide),
		r.Handle(once(methodDecideValidated), r.serveDecideValidated),
		r.opts.Mux.Handle(methodValidate, r.serveValidate),
		r.Handle(Reading(methodStatusAt), serveStatusAt),
		r.Handle(repeatable(methodResolve), serveResolve),
		r.Handle(repeatable(methodWriteAhead), serveWriteAhead),
		r.Handle(Reading(methodStatus), serveStatus),
		r.Handle(once(methodForget), serveForget),
		r.Handle(once(methodStage), serveStage),
		r.Handle(Reading(methodChunk), serveChunk),
		r.Handle(repeatable(methodReserve), serveReserve),
		r.Handle(repeatable(methodLock), serveLock),
		r.Handle(once(methodUnlock), serveUnlock),
		r.Handle(once(methodUnlockKeys), serveUnlockKeys),
		r.Handle(Reading(methodConfirm), serveConfirm),
		r.Handle(repeatable(methodOpenShards), serveOpenShards),
		r.Handle(Reading(methodTableBarrier), serveTableBarrier),
		r.Handle(repeatable(methodMark), serveMark),
		r.Handle(Reading(methodLastCommit), serveLastCommit),
	}
}

func (r *Router) serveLeader(_ context.Context, request []byte) ([]byte, error) {
	in := wire.NewReader(request)
	var l leadership
	if id := ReadGroupID(in); r.opts.Host.Group(id) != nil {
		l = r.Group(id).localLeadership()
	}
	var out wire.Writer
	out.Uint(uint64(l.node))
	out.Uint(l.term)
	return out.B, in.Done()
}

func serveCommit(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	return answerCommit(ctx, g, replica.CommitRequest{}, in, out)
}

func serveCommitOnBasis(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	return answerCommit(ctx, g, replica.CommitRequest{Basis: ReadBasis(in)}, in, out)
}

// answerCommit completes a request with its writes, which come last in a message, and commits it.
func answerCommit(ctx context.Context, g *replica.Group, r replica.CommitRequest, in *wire.Reader, out *wire.Writer) error {
	r.Write = readWrite(in)
	if err := in.Done(); err != nil {
		return err
	}
	ts, err := commit(ctx, g, r)
	out.Uint(uint64(ts))
	return err
}

func servePrepare(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	r := replica.PrepareRequest{
		Write: readWrite(in), Anchor: ReadGroupID(in),
		Participants: wire.ReadList(in, func() schema.GroupID { return ReadGroupID(in) }),
		IsScheduled:  in.HasMore() && in.Bool(),
	}
	if err := in.Done(); err != nil {
		return err
	}
	hasAllLocks, err := prepare(ctx, g, r)
	out.Bool(hasAllLocks)
	return err
}

func serveDecide(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	r := readDecide(in)
	if err := in.Done(); err != nil {
		return err
	}
	o, err := g.Committer().DecideWith(ctx, r)
	writeOutcome(out, o)
	return err
}

func serveResolve(ctx context.Context, g *replica.Group, in *wire.Reader, _ *wire.Writer) error {
	txn, o := ReadTxnID(in), readOutcome(in)
	if err := in.Done(); err != nil {
		return err
	}
	return g.Committer().Resolve(ctx, txn, o)
}

func serveStatus(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	txn, attempt := ReadTxnID(in), ReadTimestamp(in)
	if err := in.Done(); err != nil {
		return err
	}
	status, ts, err := g.Committer().Status(ctx, txn, attempt)
	out.Uint(uint64(status))
	out.Uint(uint64(ts))
	return err
}

func serveForget(_ context.Context, g *replica.Group, in *wire.Reader, _ *wire.Writer) error {
	txn := ReadTxnID(in)
	if err := in.Done(); err != nil {
		return err
	}
	g.Committer().Forget(txn)
	return nil
}

func serveStage(ctx context.Context, g *replica.Group, in *wire.Reader, _ *wire.Writer) error {
	txn, chunk, ws := ReadTxnID(in), readUint32(in), in.Bytes()
	if err := in.Done(); err != nil {
		return err
	}
	return g.Stage(ctx, txn, chunk, ws)
}

func serveChunk(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) (err error) {
	txn, chunk := ReadTxnID(in), readUint32(in)
	if err := in.Done(); err != nil {
		return err
	}
	out.B, err = g.Chunk(ctx, txn, chunk)
	return err
}

func serveReserve(_ context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	txn := ReadTxnID(in)
	wanted := wire.ReadList(in, func() Reservation { return Reservation{ReadShardID(in), in.Int()} })
	if err := in.Done(); err != nil {
		return err
	}
	err := reserve(g, txn, wanted)
	for _, x := range wanted {
		out.Int(x.Rows)
	}
	return err
}

func serveLock(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	r := ReadLock(in)
	if err := in.Done(); err != nil {
		return err
	}
	got, term, err := g.Locks().Lock(ctx, r, nil)
	WriteLocked(out, got, term)
	return err
}

func serveUnlock(_ context.Context, g *replica.Group, in *wire.Reader, _ *wire.Writer) error {
	txn, from := ReadTxnID(in), readUint32(in)
	if err := in.Done(); err != nil {
		return err
	}
	g.Locks().Unlock(txn, from)
	return nil
}

func serveUnlockKeys(_ context.Context, g *replica.Group, in *wire.Reader, _ *wire.Writer) error {
	r := ReadLock(in)
	if err := in.Done(); err != nil {
		return err
	}
	return g.Locks().UnlockKeys(r)
}

func serveConfirm(ctx context.Context, g *replica.Group, in *wire.Reader, _ *wire.Writer) error {
	term := in.Uint()
	if err := in.Done(); err != nil {
		return err
	}
	return holds(ctx, g, term)
}

func serveOpenShards(ctx context.Context, g *replica.Group, in *wire.Reader, _ *wire.Writer) error {
	rev := in.Int()
	shards := wire.ReadList(in, func() replica.ShardOpen { return replica.ShardOpen{ID: ReadShardID(in), MaxRows: in.Int()} })
	if err := in.Done(); err != nil {
		return err
	}
	return g.OpenShards(ctx, shards, rev)
}

func serveTableBarrier(ctx context.Context, g *replica.Group, in *wire.Reader, _ *wire.Writer) error {
	ts, storage := ReadTimestamp(in), ReadTableID(in)
	if err := in.Done(); err != nil {
		return err
	}
	_, err := g.TableBarrier(ctx, ts, storage)
	return err
}

func serveLastCommit(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	storage := ReadTableID(in)
	if err := in.Done(); err != nil {
		return err
	}
	// A new leader has applied everything only once it serves.
	if _, err := g.Lead(ctx); err != nil {
		return err
	}
	var last schema.Timestamp
	for _, s := range g.Shards(storage) {
		last = max(last, s.LastTS)
	}
	out.Uint(uint64(last))
	return nil
}
