package replica

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/meta/schema"
)

// command is the kind of an entry. The numbers are on disk.
type command byte

const (
	cmdCommit      command = 1 // commits transactions of one group
	cmdStage       command = 2 // stores a chunk
	cmdPrepare     command = 3
	cmdDecide      command = 4
	cmdResolve     command = 5
	cmdOpenShards  command = 6
	cmdDropTable   command = 7
	cmdDropRecords command = 8
	cmdBound       command = 9 // oracle's bound
	cmdDropShards  command = 10
	cmdCollect     command = 11 // lets all replicas collect old versions
	cmdPiece       command = 12 // of a rewrite
	cmdRewrite     command = 13 // gives rows another form
	cmdDropIndex   command = 14
	// cmdFencedRewrite is a cmdRewrite of a range that the leader has kept writers out of (Fence).
	cmdFencedRewrite command = 15
	cmdMove          command = 16 // a step in moving shards to another group
	cmdCheckpoint    command = 17 // lets followers delete old pages of a journal
	cmdRebuild       command = 18 // makes followers rebuild their append-only shards
	cmdForget        command = 19 // ends the history of a table whose emptied shards are about to go
	cmdResolveStep   command = 20 // turns some chunks of a committed PREP into versions
	cmdTrimFeed      command = 21 // deletes the records for change feeds up to a timestamp
	// cmdResolveAndRecord is a cmdResolve after which every participant has a record of a commit.
	cmdResolveAndRecord command = 22
	cmdPredecessors     command = 23 // tells followers which stored versions have been replaced
	cmdPackIndexes      command = 24 // is a cmdRewrite that stores position lists
)

func (c command) String() string {
	if c >= cmdCommit && c <= cmdPackIndexes {
		return [...]string{
			"commit", "stage", "prepare", "decide", "resolve", "open shards",
			"drop table", "drop records", "bound", "drop shards", "collect", "piece", "rewrite", "drop index",
			"fenced rewrite", "move", "checkpoint", "rebuild", "forget", "resolve step", "trim feed", "resolve and record",
			"predecessors", "pack indexes",
		}[c-1]
	}
	return fmt.Sprintf("command %d", byte(c))
}

// headerSize is the length of what appendHeader writes:
//
//	offset  bytes  field
//	0       1      format 1
//	1       1      command
//	2       8      term in which the leader evaluated it, u64 LE
//	10      8      proposal number, u64 LE: with the term it finds the waiting caller
//	18      …      the command
const headerSize = 18

const entryFormat = 1

// maxEntry bounds an entry: a write set or chunk and what is around it.
const maxEntry = MaxChunk + 64<<10

func appendHeader(dst []byte, c command, term, number uint64) []byte {
	dst = append(dst, entryFormat, byte(c))
	return appendUint64s(dst, term, number)
}

func decodeHeader(data []byte) (c command, term, number uint64, body []byte, err error) {
	if len(data) < headerSize || data[0] != entryFormat {
		return 0, 0, 0, nil, fmt.Errorf("replica: entry of %d bytes in an unknown format", len(data))
	}
	return command(data[1]), binary.LittleEndian.Uint64(data[2:]), binary.LittleEndian.Uint64(data[10:]), data[headerSize:], nil
}

// commitItem is one transaction of a cmdCommit: uvarint count, then for each
// transaction, commit timestamp, u32 chunks, blob of writes.
type commitItem struct {
	txn    TxnID
	ts     schema.Timestamp
	staged uint32
	ws     []byte
}

const commitItemSize = 16 + 8 + 4 + 1

func appendCommitItem(dst []byte, c *commitItem) []byte {
	dst = append(dst, c.txn[:]...)
	dst = appendTS(dst, c.ts)
	dst = binary.LittleEndian.AppendUint32(dst, c.staged)
	return appendBlob(dst, c.ws)
}

func (r *reader) commitItem() (c commitItem) {
	c.txn, c.ts, c.staged, c.ws = r.txn(), r.ts(), r.uint32(), r.blob()
	return c
}

// prep is a prepared transaction. It has the fields of a cmdPrepare and of the prepare record (PREP),
// except for the writes.
type prep struct {
	txn          TxnID
	readTS       schema.Timestamp
	attemptTS    schema.Timestamp
	anchor       schema.GroupID
	participants []schema.GroupID
	tables       []TableVersion // checked when the anchor decides
	staged       uint32
	inline       bool // there are writes in the PREP itself
	isScheduled  bool // see PrepareRequest
}

func appendPrep(dst []byte, p *prep, ws []byte) []byte {
	dst = append(dst, p.txn[:]...)
	dst = appendTS(dst, p.readTS)
	dst = appendTS(dst, p.attemptTS)
	dst = binary.AppendUvarint(dst, uint64(p.anchor))
	dst = appendGroups(dst, p.participants)
	dst = binary.AppendUvarint(dst, uint64(len(p.tables)))
	for _, t := range p.tables {
		dst = binary.AppendUvarint(dst, uint64(t.Table))
		dst = binary.AppendUvarint(dst, uint64(t.Version))
	}
	dst = binary.LittleEndian.AppendUint32(dst, p.staged)
	if dst = appendBlob(dst, ws); p.isScheduled {
		dst = append(dst, 1)
	}
	return dst
}

func decodePrep(b []byte) (p *prep, ws []byte, err error) {
	r := reader{b: b}
	p = &prep{txn: r.txn(), readTS: r.ts(), attemptTS: r.ts(), anchor: schema.GroupID(r.uvarint())}
	p.participants = r.groups()
	p.tables = make([]TableVersion, r.count(2))
	for i := range p.tables {
		p.tables[i] = TableVersion{schema.TableID(r.uvarint()), uint32(r.uvarint())}
	}
	p.staged, ws = r.uint32(), r.blob()
	p.inline = len(ws) > 0
	if p.isScheduled = len(r.b) > 0; p.isScheduled && r.byte() != 1 {
		r.fail("unknown kind of prepare record")
	}
	return p, ws, r.done()
}

func appendGroups(dst []byte, gs []schema.GroupID) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(gs)))
	for _, g := range gs {
		dst = binary.AppendUvarint(dst, uint64(g))
	}
	return dst
}

func (r *reader) groups() []schema.GroupID {
	gs := make([]schema.GroupID, r.count(1))
	for i := range gs {
		gs[i] = schema.GroupID(r.uvarint())
	}
	return gs
}

// appendOutcome encodes the body of a cmdDecide or cmdResolve. That is the transaction, a byte that is
// 1 for a commit, and the timestamp.
func appendOutcome(dst []byte, txn TxnID, o Outcome) []byte {
	dst = append(dst, txn[:]...)
	if o.Committed {
		dst = append(dst, 1)
	} else {
		dst = append(dst, 0)
	}
	return appendTS(dst, o.TS)
}

func decodeOutcome(b []byte) (txn TxnID, o Outcome, err error) {
	r := reader{b: b}
	txn = r.txn()
	o.Committed = r.byte() == 1
	o.TS = r.ts()
	return txn, o, r.done()
}

func appendOpenShards(dst []byte, shards []ShardOpen, rev int64) []byte {
	dst = appendUint64s(dst, uint64(rev))
	dst = binary.AppendUvarint(dst, uint64(len(shards)))
	for _, s := range shards {
		dst = keys.AppendShard(dst, s.ID)
		dst = appendUint64s(dst, uint64(s.MaxRows))
	}
	return dst
}

func decodeOpenShards(b []byte) (shards []ShardOpen, rev int64, err error) {
	r := reader{b: b}
	rev = int64(r.uint64())
	shards = make([]ShardOpen, r.count(keys.ShardLen+8))
	for i := range shards {
		if id := r.bytes(keys.ShardLen); id != nil {
			shards[i] = ShardOpen{keys.Shard(id), int64(r.uint64())}
		}
	}
	return shards, rev, r.done()
}

// dropRecords is the body of a cmdDropRecords. It drops the records of one-phase commits below one, and
// those of aborts below two. It also drops the records of the listed commits, which all participants
// have resolved. one and two become the floors, below which attempts are refused.
type dropRecords struct {
	one, two schema.Timestamp
	resolved []TxnID
}

func appendDropRecords(dst []byte, d *dropRecords) []byte {
	dst = appendTS(appendTS(dst, d.one), d.two)
	dst = binary.AppendUvarint(dst, uint64(len(d.resolved)))
	for _, t := range d.resolved {
		dst = append(dst, t[:]...)
	}
	return dst
}

func decodeDropRecords(b []byte) (d dropRecords, err error) {
	r := reader{b: b}
	d.one, d.two = r.ts(), r.ts()
	d.resolved = make([]TxnID, r.count(len(TxnID{})))
	for i := range d.resolved {
		d.resolved[i] = r.txn()
	}
	return d, r.done()
}

// appendHorizons appends a cmdCollect. Without histories it is a timestamp alone, as it was
// before there were any.
func appendHorizons(dst []byte, h Horizons) []byte {
	if dst = appendTS(dst, h.All); len(h.Kept) == 0 {
		return dst
	}
	dst = binary.AppendUvarint(dst, uint64(len(h.Kept)))
	for _, id := range slices.Sorted(maps.Keys(h.Kept)) {
		dst = appendTS(binary.LittleEndian.AppendUint32(dst, uint32(id)), h.Kept[id])
	}
	return dst
}

func decodeHorizons(b []byte) (h Horizons, err error) {
	r := reader{b: b}
	if h.All = r.ts(); len(r.b) > 0 {
		n := r.count(4 + 8)
		h.Kept = make(map[schema.TableID]schema.Timestamp, n)
		for range n {
			h.Kept[schema.TableID(r.uint32())] = r.ts()
		}
	}
	return h, r.done()
}

// appendShardIDs appends the body of a cmdDropShards.
func appendShardIDs(b []byte, ids []schema.ShardID) []byte {
	b = binary.AppendUvarint(b, uint64(len(ids)))
	for _, id := range ids {
		b = keys.AppendShard(b, id)
	}
	return b
}
