package directory_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/directory"
	"github.com/dejaq/fasti/meta/schema"
)

// pair is a leader and a follower that get the same commits.
type pair struct {
	leader, follower *model
	// pieces have been sent by the leader, and have not reached the follower yet.
	pieces []directory.Checkpoint
	// freed counts the bytes of pages that the follower has deleted without reading them.
	freed int64
}

func newPair(t *testing.T, slack int64) *pair {
	t.Helper()
	p := &pair{leader: newModel(t, all), follower: newModel(t, all)}
	for _, m := range p.both() {
		m.slack = slack
		m.restart(all)
		m.admit(shards[0])
	}
	p.loadLeader()
	return p
}

func (p *pair) both() []*model { return []*model{p.leader, p.follower} }

func (p *pair) loadLeader() {
	s := p.leader.admit(shards[0])
	s.Begin(3, 0)
	p.leader.steps(s, all)
}

// commit has both replicas write at a timestamp, or at a new one if it is 0.
func (p *pair) commit(ts schema.Timestamp, write func(m *model, ts schema.Timestamp)) {
	for _, m := range p.both() {
		if m.now += 10 * millisecond; ts == 0 {
			write(m, m.now)
		} else {
			write(m, ts)
		}
		require.NoError(m.t, m.journal.Flush())
	}
}

// checkpoint has the leader collect at a horizon, and send a checkpoint if one is due.
func (p *pair) checkpoint(horizon schema.Timestamp) {
	p.leader.collect(horizon)
	require.NoError(p.leader.t, p.leader.journal.Checkpoint(shards[0], horizon, func(c *directory.Checkpoint) error {
		p.pieces = append(p.pieces, *c)
		return c.Validate()
	}))
}

// deliver applies the next n pieces as a replica does.
func (p *pair) deliver(n int) {
	m := p.follower
	for ; n > 0 && len(p.pieces) > 0; n, p.pieces = n-1, p.pieces[1:] {
		c, s := &p.pieces[0], m.journal.Shard(shards[0])
		if _, pinned := m.dir.Pinned(c.Horizon)[table]; pinned || m.horizon > c.Horizon || s == nil {
			continue
		}
		before := s.JournalBytes()
		m.horizon = c.Horizon
		require.NoError(m.t, m.journal.ApplyCheckpoint(c))
		p.freed += before - s.JournalBytes()
	}
}

func (p *pair) put(n int, value string) {
	p.commit(0, func(m *model, ts schema.Timestamp) { m.write(shards[0], false, n, value, ts) })
}

// update makes garbage.
func (p *pair) update() { p.put(999, strings.Repeat("x", 100)) }

// makeGarbage writes enough for a checkpoint.
func (p *pair) makeGarbage() {
	for range 100 {
		p.update()
	}
}

// awaitPieces makes garbage until the leader sends a checkpoint.
func (p *pair) awaitPieces() {
	for i := 0; len(p.pieces) == 0; i++ {
		require.Less(p.leader.t, i, 1000, "the leader sends no checkpoint")
		p.update()
		p.checkpoint(p.leader.now)
	}
}

// churn has the follower delete some pages.
func (p *pair) churn() {
	before := p.freed
	p.awaitPieces()
	p.deliver(all)
	require.Greater(p.leader.t, p.freed, before)
}

// A follower has the right versions under any order of commits, checkpoints, lost pieces, maintenance
// and restarts. In the end, its store has nothing but the live keys.
func TestCheckpointModel(t *testing.T) {
	gotest.Slow(t)
	var freed int64
	for seed := range *seeds {
		t.Run(strconv.Itoa(seed), func(t *testing.T) { freed += runPair(t, seed) })
	}
	require.Positive(t, freed)
}

func runPair(t *testing.T, seed int) (freed int64) {
	t.Helper()
	r, id, size := rand.New(rand.NewPCG(uint64(seed), 2)), shards[0], []int{4, 12, 24}[seed%3]
	p := newPair(t, 512)
	leader, follower := p.leader, p.follower
	between := func(from, to schema.Timestamp) schema.Timestamp {
		return from + schema.Timestamp(r.Uint64N(uint64(to-from)+1))
	}
	var scans []func(int) bool
	advance := func(n int) { scans = slices.DeleteFunc(scans, func(scan func(int) bool) bool { return scan(n) }) }
	var read schema.Timestamp // no commit arrives below a read
	for step := range 1000 {
		s := follower.admit(id)
		op := r.IntN(200)
		if seed%2 == 1 && op >= 174 && r.IntN(4) > 0 {
			continue // in these histories, the follower stays append-only for longer
		}
		switch {
		case op < 100:
			var late schema.Timestamp
			if op < 2 {
				late = between(max(leader.horizon, read), leader.now) + 1
			}
			writes := r.Uint64()
			p.commit(late, func(m *model, ts schema.Timestamp) {
				r := rand.New(rand.NewPCG(writes, 3))
				for i := range 1 + r.IntN(6) {
					value := []string{"", fmt.Sprint(step, i), fmt.Sprint(step, i, strings.Repeat("-", 40))}[r.IntN(3)]
					if seed%4 == 0 && r.IntN(40) == 0 {
						value = fmt.Sprint(step) + strings.Repeat("1", 1100)
					}
					// The high keys are seldom written, so checkpoints have to list them.
					m.write(id, r.IntN(3) == 0, r.IntN(1+r.IntN(1+r.IntN(size))), value, ts)
				}
			})
		case op < 130:
			leader.admit(id).EndPauses()
			s.EndPauses()
			p.checkpoint(between(leader.horizon, leader.now))
		case op < 165:
			p.deliver(1 + r.IntN(12))
		case op < 166 && len(p.pieces) > 0:
			p.pieces = p.pieces[1:]
		case op < 174:
			// The leader's horizon reaches the follower through the log, too.
			told := leader.horizon
			if len(p.pieces) > 0 {
				told = p.pieces[0].Horizon
			}
			follower.collect(between(follower.horizon, max(told, follower.horizon)))
		case op < 178 && !s.IsAppendOnly():
			s.Begin(r.IntN(4), min(1.3*r.Float64(), 1))
			fallthrough
		case op < 184:
			follower.steps(s, 1+r.IntN(6))
		case op < 185:
			s.Evict()
			follower.steps(s, all)
		case op < 186:
			leader.admit(id).Evict()
			leader.steps(leader.journal.Shard(id), 1+r.IntN(4))
		case op < 190:
			p.loadLeader()
		case op < 192:
			advance(all)
			follower.restart([]int64{int64(size) << 9, all, all}[r.IntN(3)])
			follower.lookUp(follower.now)
			follower.restart(all)
		case op < 195:
			follower.lookUp(between(follower.horizon, follower.now))
		case op < 196:
			at := between(follower.horizon, follower.now)
			read, scans = max(read, at), append(scans, follower.scan(keys.KindRow, at, r.IntN(2) == 0))
		case op < 199:
			advance(all)
		case r.IntN(3) == 0:
			require.NoError(t, follower.journal.Remove(id))
		default:
			follower.journal.BeginRebuild()
		}
	}
	advance(all)
	follower.lookUp(follower.now)
	follower.collect(follower.now) // the versions that a rebuild has found
	follower.checkNothingIsLeft()
	return p.freed
}

// An append-only shard takes no memory, and its journal stays short.
func TestAppendOnly(t *testing.T) {
	const slack = 2 << 10
	p := newPair(t, slack)
	p.put(1, "waits")
	for range 20 {
		p.churn()
	}
	s := p.follower.journal.Shard(shards[0])
	_, memory := p.follower.dir.Usage()
	require.Zero(t, memory)
	require.Less(t, s.JournalBytes(), int64(slack))
	require.Equal(t, s.JournalBytes(), p.follower.dir.AppendedBytes())

	// Without checkpoints, the shard returns to memory and cleans its journal by itself.
	for range 1000 {
		p.update()
		p.follower.trim(p.follower.now)
	}
	require.False(t, s.IsAppendOnly())
	require.Less(t, s.JournalBytes(), int64(4*slack))
	p.follower.checkNothingIsLeft()
}

// An idle shard settles although its leader sends no more checkpoints.
func TestIdleAppendOnly(t *testing.T) {
	p := newPair(t, 2<<10)
	p.churn()
	p.put(1, "last")
	s := p.follower.journal.Shard(shards[0])
	require.True(t, s.IsAppendOnly())
	for range 8 {
		require.NoError(t, s.Tick())
		p.follower.steps(s, all)
	}
	require.Zero(t, s.JournalBytes())
	p.follower.lookUp(p.follower.now)
}

// The page of a long row stays as long as a later page shares its body.
func TestCheckpointKeepsSharedBody(t *testing.T) {
	p, body := newPair(t, 2<<10), strings.Repeat("b", 1100)
	p.put(1, "old"+body)
	p.makeGarbage()
	horizon := p.leader.now
	p.put(1, "new"+body)
	for n := range 40 { // the leader sends checkpoints only if most of its bytes are in short rows
		p.put(100+n, "short")
	}
	p.checkpoint(horizon)
	p.deliver(all)
	require.True(t, p.follower.journal.Shard(shards[0]).IsAppendOnly())
	p.follower.lookUp(p.follower.now)
}

// A leader that has loaded its shard lacks the versions that were deleted until then.
func TestCheckpointAfterLoad(t *testing.T) {
	p := newPair(t, 2<<10)
	p.put(1, "old")
	p.makeGarbage()
	horizon := p.leader.now
	p.put(1, "")
	s := p.leader.journal.Shard(shards[0])
	s.Begin(2, 1)
	p.leader.steps(s, all)
	p.loadLeader()
	p.checkpoint(horizon)
	p.deliver(all)
	p.follower.lookUp(horizon)
}

// A follower that has stored a version above the cut does not forget that it has.
func TestCheckpointBelowStoredVersion(t *testing.T) {
	p := newPair(t, 2<<10)
	p.put(1, "waits")
	p.makeGarbage()
	horizon := p.leader.now
	p.put(2, "stored")
	require.NoError(t, p.follower.journal.Settle(t.Context(), shards[0]))
	p.checkpoint(horizon)
	require.NotEmpty(t, p.pieces)
	p.deliver(all)
	p.follower.lookUp(horizon)
}

// A follower keeps its pages if it lacks a piece, and still collects the garbage that it had stored.
func TestCheckpointWithLostPiece(t *testing.T) {
	p := newPair(t, 2<<10)
	p.put(500, "deleted")
	p.put(500, "")
	s := p.follower.journal.Shard(shards[0])
	s.Begin(1, 1)
	p.follower.steps(s, all)
	for n := range 30 {
		p.put(n, "waits")
	}
	p.makeGarbage()
	p.awaitPieces()
	require.Greater(t, len(p.pieces), 2)
	p.pieces = slices.Delete(p.pieces, 1, 2)
	p.deliver(all)
	require.True(t, s.IsAppendOnly())
	p.follower.lookUp(p.follower.now)
	p.follower.checkNothingIsLeft()
}

// A checkpoint takes no pages from a rebuild that has begun.
func TestCheckpointDuringRebuild(t *testing.T) {
	p := newPair(t, 256<<10)
	for n := range 1000 { // more than one step of a rebuild replays
		if p.put(999, strings.Repeat("x", 900)); n == 300 {
			p.put(999, "")
			p.checkpoint(p.leader.now)
			p.deliver(all)
		} else if n == 950 {
			p.put(1, "waits")
		}
	}
	s := p.follower.journal.Shard(shards[0])
	p.checkpoint(p.leader.now)
	require.NotEmpty(t, p.pieces)
	p.follower.journal.BeginRebuild()
	p.follower.steps(s, 1)
	require.True(t, s.IsAppendOnly())
	p.deliver(all)
	p.follower.lookUp(p.follower.now)
}

// An append-only shard keeps its rows, and no deleted one returns, whatever happens to it next.
func TestEventsWhileAppendOnly(t *testing.T) {
	for name, event := range map[string]func(*pair, *directory.Shard){
		"a late commit": func(p *pair, _ *directory.Shard) {
			late := p.leader.now + 1
			p.put(2, "")
			p.commit(late, func(m *model, ts schema.Timestamp) { m.write(shards[0], false, 2, "late", ts) })
			p.follower.collect(p.follower.now)
		},
		"an eviction": func(p *pair, s *directory.Shard) {
			s.Evict()
			p.follower.journal.BeginRebuild()
			p.follower.steps(s, 1)
			require.False(t, s.IsSweeping())
		},
		"it leaves the directory": func(p *pair, _ *directory.Shard) { require.NoError(t, p.follower.journal.Remove(shards[0])) },
		"a collection and a restart": func(p *pair, _ *directory.Shard) {
			p.put(1, "")
			p.follower.collect(p.follower.now)
			p.follower.restart(all)
		},
	} {
		t.Log(name)
		p := newPair(t, 2<<10)
		p.put(1, "stored by a checkpoint")
		p.churn()
		p.put(2, "in a page")
		event(p, p.follower.journal.Shard(shards[0]))
		p.follower.lookUp(p.follower.now)
		p.follower.checkNothingIsLeft()
	}
}

// A checkpoint that a DROP has overtaken does not bring the dropped rows back.
func TestCheckpointAfterDrop(t *testing.T) {
	p := newPair(t, 2<<10)
	p.put(1, "dropped")
	p.awaitPieces()
	m := p.follower
	require.NoError(t, m.journal.Drop(shards[0]))
	now := m.now
	m.now = 0 // the new shard has had no commit
	m.admit(shards[0])
	m.now = now
	clear(m.versions)
	p.deliver(all)
	m.checkNothingIsLeft()
}

func TestValidateCheckpoint(t *testing.T) {
	p := newPair(t, 2<<10)
	p.put(1, "waits")
	p.awaitPieces()
	for name, spoil := range map[string]func(*directory.Checkpoint){
		"no lower bound":            func(c *directory.Checkpoint) { c.From = nil },
		"an empty range":            func(c *directory.Checkpoint) { c.To = c.From },
		"another kind of keys":      func(c *directory.Checkpoint) { c.To = []byte{0xff} },
		"a version out of range":    func(c *directory.Checkpoint) { c.From = append(slices.Clone(c.From), "00002"...) },
		"a version above the cut":   func(c *directory.Checkpoint) { c.Cut = 1 },
		"a cut above the horizon":   func(c *directory.Checkpoint) { c.Horizon = c.Cut - 1 },
		"a version that ends early": func(c *directory.Checkpoint) { c.Versions = c.Versions[:len(c.Versions)-1] },
		"a key that comes twice":    func(c *directory.Checkpoint) { c.Versions = slices.Concat(c.Versions, c.Versions[1:]) },
	} {
		c := p.pieces[0]
		spoil(&c)
		require.Error(t, c.Validate(), name)
	}
}

func FuzzCheckpoint(f *testing.F) {
	page := []byte("\x01\x08\x05\x00\x00\x00\x00\x00\x00\x00\x01\x01kv")
	whole := (&directory.Checkpoint{
		Shard: shards[0], Cut: schema.Timestamp(5), Horizon: 6, From: []byte{byte(keys.KindRow)}, To: []byte{byte(keys.KindIndex)}, Versions: page,
	}).Encode()
	_, err := directory.DecodeCheckpoint(whole)
	require.NoError(f, err)
	for n := range len(whole) + 1 {
		f.Add(whole[:n])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if c, err := directory.DecodeCheckpoint(b); err == nil {
			again, err := directory.DecodeCheckpoint(c.Encode())
			require.NoError(t, err)
			require.Equal(t, c, again)
		}
	})
}
