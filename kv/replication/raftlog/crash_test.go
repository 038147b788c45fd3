package raftlog

import (
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

var crashes = flag.Uint64("crashes", 20, "seeds of TestCrash")

const (
	crashGroups   = 3
	crashFileSize = 8 << 10
)

var errKilled = errors.New("the process is dead")

// modelLog is what the log of one group must hold.
type modelLog struct {
	replica, erased, term, vote, truncated uint64
	installing                             bool
	entries                                []modelEntry
}

type modelEntry struct {
	term     uint64
	checksum uint32
}

type model [crashGroups]modelLog

// crashWorld changes logs at random, and checks what a power cut before a disk operation would leave.
type crashWorld struct {
	t    *testing.T
	rng  *rand.Rand
	disk *store.CrashableFS
	db   *Store
	logs [crashGroups]*Log

	model model
	// allowed has the models since the last sync. A crash must leave one of them.
	allowed          []string
	killed, cleaning bool
	reused           int
}

// After a power cut at any moment, the logs are as they were after some batch that is not older than
// the last sync. The files are tiny, so they are constantly reused, and an idle group is copied
// forward. The process is also killed, even while it starts, which leaves unsynced writes in place.
func TestCrash(t *testing.T) {
	reused := 0
	for seed := range *crashes {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := &crashWorld{t: t, rng: rand.New(rand.NewPCG(seed, 1)), disk: store.NewCrashableMem()}
			w.allowed = []string{fmt.Sprint(w.model)}
			w.restart()
			for range 300 {
				if err := w.step(); w.killed {
					w.restart()
				} else {
					require.NoError(t, err)
				}
			}
			reused += w.reused
		})
	}
	require.Greater(t, reused, int(*crashes))
}

func (w *crashWorld) step() error {
	switch n := w.rng.IntN(10); {
	case n < 6:
		return w.change()
	case n < 8:
		err := w.db.Sync(w.db.files.End())
		if err == nil {
			w.allowed = w.allowed[len(w.allowed)-1:]
		}
		return err
	}
	if w.rng.IntN(10) == 0 {
		w.db.Shrink()
	}
	w.cleaning = true
	defer func() { w.cleaning = false }()
	return w.db.Clean(w.t.Context())
}

// change writes one batch. Group 0 is mostly idle.
func (w *crashWorld) change() error {
	var b Batch
	for id, odds := range [crashGroups]int{12, 2, 1} {
		if w.rng.IntN(odds) == 0 {
			w.changeGroup(&b, schema.GroupID(id))
		}
	}
	w.allowed = append(w.allowed, fmt.Sprint(w.model))
	_, err := w.db.Write(&b)
	return err
}

func (w *crashWorld) changeGroup(b *Batch, id schema.GroupID) {
	m, l := &w.model[id], w.logs[id]
	var err error
	switch n := w.rng.IntN(40); {
	case m.replica == 0:
		*m = modelLog{replica: m.erased + 1, erased: m.erased, term: BootTerm, truncated: BootIndex}
		w.logs[id], err = Open(w.db, id, 0, b, m.replica, []uint64{m.replica})
	case n == 0:
		*m = modelLog{erased: m.replica}
		(&groupState{erased: m.erased}).addTo(b, id)
	case n == 1:
		m.installing = true
		b.add(kindInstall, id, numbers{1, 1}, nil)
	case n == 2:
		m.truncated, m.entries, m.installing = m.truncated+w.rng.Uint64N(20), nil, false
		l.Reset(b, &pb.SnapshotMetadata{Index: new(m.truncated), Term: new(m.term)})
	case n < 12:
		drop := w.rng.IntN(len(m.entries) + 1)
		m.truncated, m.entries = m.truncated+uint64(drop), m.entries[drop:]
		err = l.Truncate(b, m.truncated)
	default:
		var hard *pb.HardState
		if n < 20 { // a new leader replaces the end
			m.term, m.vote, m.entries = m.term+1, w.rng.Uint64N(4), m.entries[:w.rng.IntN(len(m.entries)+1)]
			hard = &pb.HardState{Term: new(m.term), Vote: new(m.vote)}
		}
		var entries []*pb.Entry
		for range 1 + w.rng.IntN(3) {
			e := entry(m.truncated+uint64(len(m.entries))+1, m.term, w.rng.IntN(1<<w.rng.IntN(14)))
			entries, m.entries = append(entries, e), append(m.entries, modelEntry{m.term, crc32.ChecksumIEEE(e.Data)})
		}
		l.Append(b, entries, hard)
	}
	require.NoError(w.t, err)
}

func (w *crashWorld) beforeDiskOperation(op store.DiskOperation, path string) error {
	if w.killed {
		return errKilled
	}
	if w.cleaning && w.rng.IntN(6) == 0 {
		require.NoError(w.t, w.change()) // as a worker would, concurrently
	}
	if op == store.DiskRead {
		return nil
	}
	if op == store.DiskRename && strings.HasSuffix(path, ".wal") {
		w.reused++
	}
	if w.rng.IntN(8) == 0 {
		w.checkPowerCut()
	}
	if w.killed = w.rng.IntN(80) == 0; w.killed {
		return errKilled
	}
	return nil
}

func (w *crashWorld) checkPowerCut() {
	db, err := OpenStore(Options{Dir: "raft", FS: w.cutPower(), FileSize: crashFileSize})
	require.NoError(w.t, err)
	found, _ := w.read(db)
	require.Contains(w.t, w.allowed, fmt.Sprint(found))
}

// cutPower returns a disk with all that was synced, and with any of the other names and sectors.
func (w *crashWorld) cutPower() store.FS {
	synced, left := w.disk.CrashClone(store.CrashCloneCfg{}), store.MemFS()
	require.NoError(w.t, left.MkdirAll("raft", 0o755))
	oldNames, _ := synced.List("raft")
	newNames, _ := w.disk.List("raft")
	odds := w.rng.IntN(5) // of 4, that an unsynced change survives
	names := oldNames
	if w.rng.IntN(4) < odds {
		names = newNames
	}
	for _, name := range slices.Sorted(slices.Values(names)) {
		content, written := readFile(w.t, synced, "raft/"+name), readFile(w.t, w.disk, "raft/"+name)
		if !slices.Contains(oldNames, name) {
			content = slices.Clone(written) // a renamed file keeps its content
		}
		for at := 0; at < len(written); at += 512 {
			if end := min(at+512, len(written)); w.rng.IntN(4) < odds {
				content = append(content, make([]byte, max(0, end-len(content)))...)
				copy(content[at:], written[at:end])
			}
		}
		writeFile(w.t, left, "raft/"+name, content)
	}
	return left
}

// readFile returns nil for a missing file.
func readFile(t *testing.T, fs store.FS, path string) []byte {
	f, err := fs.Open(path)
	if err != nil {
		return nil
	}
	content, err := io.ReadAll(f)
	require.NoError(t, errors.Join(err, f.Close()))
	return content
}

func writeFile(t *testing.T, fs store.FS, path string, content []byte) {
	f, err := fs.Create(path, "test")
	require.NoError(t, err)
	_, err = f.Write(content)
	require.NoError(t, errors.Join(err, f.Sync(), f.Close()))
}

// restart opens the store. Raft takes what it finds there for durable, so that must be true.
func (w *crashWorld) restart() {
	var err error
	for again := true; again; again = w.killed {
		w.killed = false
		w.db, err = OpenStore(Options{Dir: "raft", FS: store.Intercept(w.disk, w.beforeDiskOperation), FileSize: crashFileSize})
	}
	require.NoError(w.t, err)
	w.model, w.logs = w.read(w.db)
	require.Contains(w.t, w.allowed, fmt.Sprint(w.model))
	w.allowed = []string{fmt.Sprint(w.model)}
	w.checkPowerCut()
}

func (w *crashWorld) read(db *Store) (found model, logs [crashGroups]*Log) {
	for _, id := range db.Groups() {
		m := &found[id]
		var err error
		m.replica, m.erased, err = Replicas(db, id)
		require.NoError(w.t, err)
		if m.replica == 0 {
			continue
		}
		l, err := Open(db, id, 0, nil, 0, nil)
		require.NoError(w.t, err)
		logs[id], m.term, m.vote, m.truncated, m.installing = l, l.Hard.GetTerm(), l.Hard.GetVote(), l.First()-1, l.Installing()
		entries, err := l.Entries(l.First(), l.Last()+1, math.MaxUint64)
		require.NoError(w.t, err)
		for _, e := range entries {
			m.entries = append(m.entries, modelEntry{e.GetTerm(), crc32.ChecksumIEEE(e.Data)})
		}
	}
	return found, logs
}
