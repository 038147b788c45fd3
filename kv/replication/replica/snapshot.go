package replica

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/cespare/xxhash/v2"
	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// A Raft snapshot is a group's whole key range in the data store, at one applied index. It is sent as a
// stream of blocks, the last of which is empty:
//
//	offset  bytes   block
//	0       4       length of the pairs, u32 LE
//	4       8       xxhash64 of the pairs of this and all earlier blocks, u64 LE
//	12      length  pairs: uvarint length of the key │ key │ uvarint length of the value │ value
//
// The receiver writes the pairs to files (store.Import). When Raft accepts the snapshot, the applier
// notes the installation in the log store, and replaces the group's range with the files. The worker
// then restarts the log after the snapshot. Both steps are durable. A crash between them leaves the
// note, and data that is ahead of the log. Open then completes the installation.

const (
	// A block of a snapshot ends once it has blockTarget bytes. One long pair may extend it to blockMax.
	blockTarget = 256 << 10
	blockMax    = 1 << 30
	blockHeader = 4 + 8
	// smallSnapshot is the size up to which a snapshot is accepted regardless of Options.Room. Such a
	// snapshot may be all that is left after a DROP TABLE.
	smallSnapshot = 16 << 20
)

// errSnapshotRefused tells the sender that raft had no use for a snapshot.
var errSnapshotRefused = errors.New("replica: snapshot refused")

// snapshotOf returns Raft's metadata for the group's state in r. That is the applied index, the term of
// that entry, and the members at that index.
func (d *driver) snapshotOf(r store.Reader) (*pb.SnapshotMetadata, error) {
	v, err := getCopy(r, keys.Applied(d.g.id))
	if err != nil {
		return nil, fmt.Errorf("applied state: %w", err)
	}
	var index, term uint64
	if err := takeUint64s(v, &index, &term); err != nil {
		return nil, err
	}
	members := d.g.log.Boot
	switch v, err = getCopy(r, keys.AppendEnd(keys.AppendPrefix(nil, d.g.id, kindMembers))); {
	case err == nil:
		if _, members, err = raftlog.DecodeMembers(v); err != nil {
			return nil, err
		}
	case !errors.Is(err, store.ErrNotFound):
		return nil, err
	}
	return &pb.SnapshotMetadata{Index: &index, Term: &term, ConfState: members}, nil
}

// sendState sends the state of a group to the replica that m is for, and returns how long
// that took. One snapshot at a time leaves a Host.
func (h *Host) sendState(g *Group, m *pb.Message) (time.Duration, error) {
	select {
	case h.sending <- struct{}{}:
		defer func() { <-h.sending }()
	case <-g.ctx.Done():
		return 0, ErrClosed
	}
	began := time.Now()
	s := h.opts.Data.Mark().NewSnapshot(func(id schema.GroupID) bool { return id == g.id })
	defer s.Close()
	meta, err := g.driver.snapshotOf(s)
	if err != nil {
		return 0, err
	}
	m = proto.Clone(m).(*pb.Message)
	m.Snapshot = &pb.Snapshot{Metadata: meta}
	err = h.opts.Transport.SendSnapshot(g.ctx, g.id, m, func(w io.Writer) error { return g.driver.writeState(w, s) })
	return time.Since(began), err
}

func (d *driver) writeState(w io.Writer, s store.Reader) (err error) {
	g := d.g
	from, to := keys.GroupBounds(g.id)
	it, err := s.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	sum := xxhash.New()
	task := g.h.opts.Admission.NewTask()
	defer task.Finish()
	block := make([]byte, blockHeader, blockHeader+blockTarget)
	flush := func() error {
		_, _ = sum.Write(block[blockHeader:])
		binary.LittleEndian.PutUint32(block, uint32(len(block)-blockHeader))
		binary.LittleEndian.PutUint64(block[4:], sum.Sum64())
		_, err := w.Write(block)
		block = block[:blockHeader]
		return err
	}
	for ok := it.First(); ok; ok = it.Next() {
		v, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		block = append(binary.AppendUvarint(block, uint64(len(it.Key()))), it.Key()...)
		block = append(binary.AppendUvarint(block, uint64(len(v))), v...)
		if len(block) < blockTarget {
			continue
		}
		task.Pace(g.ctx)
		if err := errors.Join(flush(), g.ctx.Err()); err != nil {
			return err
		}
	}
	if err := it.Error(); err != nil {
		return err
	}
	if len(block) > blockHeader {
		if err := flush(); err != nil {
			return err
		}
	}
	// The empty block marks the end, so that the receiver can tell a stream that was cut short.
	return flush()
}

// install replaces the state by an incoming snapshot's. The applier calls it, after all
// entries that came before.
func (d *driver) install(m *pb.Message) error {
	g := d.g
	s := d.incoming
	meta := m.GetSnapshot().GetMetadata()
	// The note lets Open finish the job after a crash, when the data may be ahead of the log.
	if err := g.log.BeginInstall(meta); err != nil {
		return err
	}
	g.h.drops.Add(1)
	err := g.m.rows.Install(func() error {
		from, to := keys.GroupBounds(g.id)
		if err := s.files.Install(context.Background(), from, to); err != nil {
			return fmt.Errorf("install a snapshot: %w", err)
		}
		return g.m.reload()
	})
	if err != nil {
		return err
	}
	if g.m.applied != meta.GetIndex() {
		return fmt.Errorf("snapshot of index %d has the state of %d", meta.GetIndex(), g.m.applied)
	}
	g.setSole(meta.GetConfState())
	// Only the worker may restart the log.
	d.post(func(in *letters) { in.installed = true })
	return nil
}

// offer passes a snapshot that has arrived to Raft, and refuses it if Raft has no use for it.
func (d *driver) offer(t *turn, s *incoming) error {
	if d.incoming != nil {
		return s.refuse()
	}
	d.incoming = s
	// Step does not say whether Raft takes the snapshot. If it does, it asks for a write, which takeReady holds.
	_ = d.raft.Step(s.m)
	d.takeReadies(t)
	if len(d.held) == 0 {
		d.incoming = nil
		return s.refuse()
	}
	return nil
}

func (s *incoming) refuse() error {
	err := s.files.Drop()
	s.done <- errSnapshotRefused
	return err
}

// resumeAfterSnapshot restarts the log after an installed snapshot, and does the writes that Raft has
// requested since.
func (d *driver) resumeAfterSnapshot(t *turn) {
	held := d.held
	d.held = nil
	d.g.log.Reset(&t.batch, held[0].GetSnapshot().GetMetadata())
	for _, m := range held {
		d.write(t, m)
	}
	d.incoming.done <- nil
	d.incoming = nil
}

// incoming is a snapshot that has arrived here.
type incoming struct {
	m     *pb.Message
	files *store.Import
	done  chan error // of capacity 1
}

// ReceiveSnapshot reads a snapshot that the Transport of another node sends, and returns
// when this replica goes on from it or has refused it.
func (h *Host) ReceiveSnapshot(ctx context.Context, gid schema.GroupID, m *Message, r io.Reader) (err error) {
	g := h.Group(gid)
	if g == nil || m.GetTo() != g.log.Replica || m.GetType() != pb.MsgSnap || raft.IsEmptySnap(m.GetSnapshot()) {
		return errSnapshotRefused
	}
	select {
	case h.receiving <- struct{}{}:
		defer func() { <-h.receiving }()
	case <-ctx.Done():
		return ctx.Err()
	case <-h.ctx.Done():
		return ErrClosed
	}
	s := &incoming{m: m, files: h.opts.Data.NewImport(), done: make(chan error, 1)}
	if err := g.driver.readState(r, s.files); err != nil {
		return errors.Join(err, s.files.Drop())
	}
	g.driver.post(func(in *letters) { in.snapshots = append(in.snapshots, s) })
	select {
	case err := <-s.done:
		return err
	case <-h.stopped:
	case <-g.done:
	}
	select {
	case err := <-s.done:
		return err
	default: // nobody has taken it, nor will
		return errors.Join(ErrClosed, s.files.Drop())
	}
}

// readState reads the stream of writeState into files.
func (d *driver) readState(r io.Reader, files *store.Import) error {
	g := d.g
	from, to := keys.GroupBounds(g.id)
	sum := xxhash.New()
	var header [blockHeader]byte
	var block []byte
	for size := 0; ; {
		if _, err := io.ReadFull(r, header[:]); err != nil {
			return err
		}
		n := int(binary.LittleEndian.Uint32(header[:]))
		if n > blockMax {
			return fmt.Errorf("replica: snapshot with a block of %d bytes", n)
		}
		// It grows with what arrives, not with what the header says.
		block = block[:0]
		for len(block) < n {
			at := len(block)
			block = append(block, make([]byte, min(n-at, blockTarget))...)
			if _, err := io.ReadFull(r, block[at:]); err != nil {
				return err
			}
		}
		_, _ = sum.Write(block)
		if binary.LittleEndian.Uint64(header[4:]) != sum.Sum64() {
			return fmt.Errorf("replica: snapshot of group %d is damaged", g.id)
		}
		if n == 0 {
			return nil
		}
		if g.ctx.Err() != nil {
			return ErrClosed
		}
		if size += n; size > smallSnapshot {
			if err := g.h.opts.Room(); err != nil {
				return err
			}
		}
		for p := (reader{b: block}); len(p.b) > 0; {
			key, value := p.blob(), p.blob()
			if p.err != nil {
				return p.err
			}
			// Such a key would overwrite the data of another group.
			if bytes.Compare(key, from) < 0 || bytes.Compare(key, to) >= 0 {
				return fmt.Errorf("replica: snapshot of group %d has key %x", g.id, key)
			}
			if err := files.Set(key, value); err != nil {
				return err
			}
		}
	}
}
