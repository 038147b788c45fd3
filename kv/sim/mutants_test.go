package sim

import (
	"errors"
	"flag"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var mutants = flag.Uint64("mutants", 0, "seeds in which TestMutants must catch each mutant; 0: it only sees that they can be made")

// A mutant breaks one rule of the protocol. The simulation is as good as what it catches; what simulated
// clients hardly meet has a test of its own.
var allMutants = []struct {
	name string
	// by is that test and its package; empty: the simulation.
	by    [2]string
	edits []edit
}{
	{"the oracle answers without confirming that it leads", [2]string{}, []edit{
		{"kv/tso/oracle.go", "if err := o.group.Confirm(ctx, l.term); err != nil {", "if err := ctx.Err(); err != nil {"},
	}},
	{"a new oracle begins below the bound", [2]string{}, []edit{
		{"kv/tso/oracle.go", "bound := uint64(o.group.Bound())", "bound := uint64(0)"},
	}},
	{"a refusal is given without confirming the leader", [2]string{"kv/replica", "TestVoters"}, []edit{
		{"kv/replica/barrier.go", "if e := l.confirm(ctx); e != nil {", "if e := ctx.Err(); e != nil {"},
	}},
	{"reads do not confirm the leader", [2]string{"kv/replica", "TestVoters"}, []edit{
		{"kv/replica/barrier.go", "if err := l.confirm(ctx); err != nil {", "if err := ctx.Err(); err != nil {"},
	}},
	{"raft's answer for a later term counts as a confirmation", [2]string{"kv/replica", "TestConfirmAfterTerm"}, []edit{
		{"kv/replica/barrier.go", "	if err := l.waitFor(ctx, ch); err != nil {\n		return err\n	}\n	select {\n	case <-l.lost:", "	select {\n	case <-ch:\n	case <-ctx.Done():\n		return ctx.Err()\n	}\n	select {\n	case <-ctx.Done():"},
	}},
	{"the status of a transaction is given without confirming the leader", [2]string{"kv/replica", "TestVoters"}, []edit{
		{"kv/replica/twophase.go", "if err := l.confirm(ctx); err != nil {", "if err := ctx.Err(); err != nil {"},
	}},
	{"a group that is not led any more says that it has carried out a commit", [2]string{"kv/replica", "TestVoters"}, []edit{
		{"kv/replica/twophase.go", "		return l.confirm(ctx)\n", "		return ctx.Err()\n"},
	}},
	{"a commit takes its timestamp before its locks", [2]string{}, []edit{
		{"kv/replica/commit.go", "	a, err := l.admit(ctx, &r.Write)\n", "	early, _, e := g.h.now(ctx, 1)\n	if e != nil {\n		g.leave(leave)\n		return 0, e\n	}\n	a, err := l.admit(ctx, &r.Write)\n"},
		{"kv/replica/commit.go", "d: &deciding{txn: r.Txn, ", "d: &deciding{txn: r.Txn, ts: early, "},
		{"kv/replica/commit.go", "		c.d.ts = first + schema.Timestamp(i)\n", "		_, _, _ = i, c, first\n"},
	}},
	{"a decision takes its timestamp before readers can see it", [2]string{}, []edit{
		{"kv/replica/twophase.go", "		l.deciding[d] = struct{}{}\n", ""},
		{"kv/replica/twophase.go", "	ch := make(chan *result, 1)\n	err = l.propose(ctx, cmdDecide,", "	g.leave(func() { l.deciding[d] = struct{}{} })\n	ch := make(chan *result, 1)\n	err = l.propose(ctx, cmdDecide,"},
	}},
	{"readers do not wait for what is being decided", [2]string{}, []edit{
		{"kv/replica/barrier.go", "		wait = append(wait, d)\n", "		_ = d\n"},
	}},
	{"a new leader serves before it has applied what earlier ones left", [2]string{}, []edit{
		{"kv/replica/leader.go", "	g.leader = l\n", "	g.leader = l\n	l.serve()\n"},
	}},
	{"writes are not checked under their locks", [2]string{}, []edit{
		{"kv/replica/admit.go", "	err := l.validate(r, &w)\n", "	var err error\n"},
	}},
	{"locks go with their transaction instead of who took them", [2]string{}, []edit{
		{"kv/rowlock/table.go", "	if t.holders.Get(h) == o {", "	if x := t.holders.Get(h); x != nil && x.Txn == o.Txn {"},
	}},
	{"a request is taken for new when its record may have been dropped", [2]string{}, []edit{
		{"kv/replica/machine_txn.go", "	if attempt != 0 && attempt < floor {", "	if attempt != 0 && attempt < floor && false {"},
	}},
	{"a transaction without a record counts as aborted", [2]string{}, []edit{
		{"kv/replica/twophase.go", "case st == StatusAborted:", "case st != StatusPending:"},
	}},
	{"an entry takes effect in another term", [2]string{"kv/replica", "TestMachine"}, []edit{
		{"kv/replica/machine.go", "if eval != term {", "if eval > term {"},
	}},
	{"a commit is forgotten before all groups have carried it out", [2]string{"kv/replica", "TestDropRecords"}, []edit{
		{"kv/replica/sweep.go", "if _, ok := l.resolved[txn]; ok && len(d.resolved)", "if len(d.resolved)"},
	}},
	{"a scan does not ask whether another leader has collected what it has to see", [2]string{"kv/txn", "TestCollectedByTheNext"}, []edit{
		{"kv/txn/txn.go", "	if t.present < t.db.opts.Host.Horizon() {\n", "	if t.db.closed.Load() {\n"},
	}},
	{"rows are put into parts that somebody has changed since they were read", [2]string{"kv/replica", "TestRewrite"}, []edit{
		{"kv/replica/repack.go", "s == nil || s.lastTS != last {", "s == nil {"},
	}},
	{"a snapshot's log begins before its data is installed", [2]string{"kv/replica", "TestCrashBeforeInstall"}, []edit{
		{"kv/replica/worker.go", "				g.held = append(g.held, m)\n				g.applyq.push(m)\n", "				g.held = append(g.held, m)\n				g.applyq.push(m)\n				if err := g.goOn(t); err != nil {\n					return err\n				}\n"},
	}},
}

// Every mutant can still be made, and with -mutants the simulation catches it.
func TestMutants(t *testing.T) {
	for _, m := range allMutants {
		t.Run(m.name, func(t *testing.T) {
			changed := apply(t, "../..", m.edits)
			if *mutants == 0 {
				return
			}
			var err error
			if pkg, test := m.by[0], m.by[1]; pkg == "" {
				_, err = runSeeds(t, build(t, ".", withTurns(t, changed)), 1, *mutants)
			} else {
				cmd := exec.Command(build(t, "../../"+pkg, changed), "-test.run", test+"$", "-test.timeout", worldTimeout.String())
				cmd.Dir = "../../" + pkg
				if out, failure := cmd.CombinedOutput(); failure != nil {
					err = errors.New(string(out))
				}
			}
			require.Error(t, err, "not caught")
			lines := strings.Split(err.Error(), "\n")
			t.Log(strings.Join(lines[:min(len(lines), 12)], "\n")) // the seed and what it found
		})
	}
}
