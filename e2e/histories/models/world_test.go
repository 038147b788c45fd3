package models

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// world is what the models of one run share: the server, its clock, and the log of the run.
//
// It is a require.TestingT. Models pass it to package require instead of the test, so that a failure
// ends only the run, which the generator can then shrink.
type world struct {
	t       *testing.T
	cluster *fastitest.Cluster
	// flags are passed to every node.
	flags []string
	// random is the stream of the current step, and node is the index of the node that its client uses.
	random *rand.Rand
	node   int
	// ahead is how far the nodes' wall clocks are ahead of the real one. A model that sets those clocks updates it.
	ahead time.Duration
	// doubt is at least how far the time by which they delete is behind those clocks.
	doubt time.Duration

	// sessions has one connection for each node, or nil before its first use.
	sessions []*pgx.Conn
	log      []string
	failure  string
}

// abort is the panic with which FailNow ends a run.
type abort struct{}

// Errorf records the failure of the run.
func (w *world) Errorf(format string, args ...any) { w.failure += fmt.Sprintf(format, args...) }

// FailNow ends the run.
func (w *world) FailNow() { panic(abort{}) }

// catch calls f, and returns its failure or "".
func (w *world) catch(f func()) (failure string) {
	defer func() {
		if r := recover(); r != nil && r != (abort{}) {
			panic(r)
		}
		failure = w.failure
	}()
	f()
	return ""
}

// logf adds a line to the story that is printed after a failure.
func (w *world) logf(format string, args ...any) {
	line := fmt.Sprintf(format, args...)
	if len(w.cluster.Nodes) > 1 {
		line = fmt.Sprintf("/* node %d */ %s", w.node+1, line)
	}
	w.log = append(w.log, line)
}

// oneOf draws one of the choices.
func oneOf[T any](w *world, choices ...T) T { return choices[w.random.IntN(len(choices))] }

// now returns the time on the nodes' wall clocks. Models must use it instead of time.Now.
func (w *world) now() time.Time { return time.Now().Add(w.ahead) }

// server returns the node that the client of the current step uses.
func (w *world) server() *fastitest.Server { return w.cluster.Nodes[w.node].Server }

func (w *world) start(nodes int) {
	for range nodes {
		w.cluster.Add(w.t, fastitest.NodeSpec{Args: w.flags})
	}
	w.awaitCluster()
}

// awaitCluster waits until leaders have stopped moving, because a move fails the transactions that hold locks.
func (w *world) awaitCluster() {
	w.sessions = make([]*pgx.Conn, len(w.cluster.Nodes))
	if nodes := len(w.cluster.Nodes); nodes > 1 {
		w.cluster.Await(w.t)
		fastitest.AwaitLeaders(w.t, w.cluster.DSN(), nodes)
	}
}

// restart stops or kills all nodes, calls whileDown unless it is nil, and starts them again. The
// settings of the sessions are lost.
func (w *world) restart(whileDown func()) {
	w.checkLogs()
	// The nodes of a cluster are always killed, because the last ones would wait for a majority.
	if w.random.IntN(2) == 0 && len(w.cluster.Nodes) == 1 {
		w.logf("-- stop")
		w.server().Stop(w.t)
	} else {
		w.logf("-- kill -9")
		for _, n := range w.cluster.Nodes {
			n.Kill()
		}
	}
	if whileDown != nil {
		whileDown()
	}
	w.logf("-- start")
	for _, n := range w.cluster.Nodes {
		n.Launch(w.t)
	}
	for _, n := range w.cluster.Nodes {
		require.NoError(w, n.AwaitReady())
	}
	w.awaitCluster()
}

func (w *world) checkLogs() {
	for _, n := range w.cluster.Nodes {
		for line := range strings.Lines(n.Log()) {
			require.False(w, strings.Contains(line, "panic") || strings.Contains(line, "XX000"), "a node has logged: %s", line)
		}
	}
}

// try runs SQL without logging it. It returns the rows of the last statement, with | between the values, and NULL for null.
func (w *world) try(sql string) (rows []string, err error) {
	if w.sessions[w.node] == nil || w.sessions[w.node].IsClosed() {
		w.sessions[w.node] = w.server().Connect(w.t)
	}
	ctx, cancel := context.WithTimeout(w.t.Context(), fastitest.AwaitLimit)
	defer cancel()
	results, err := w.sessions[w.node].PgConn().Exec(ctx, sql).ReadAll()
	if err != nil || len(results) == 0 {
		return nil, err
	}
	for _, row := range results[len(results)-1].Rows {
		values := make([]string, len(row))
		for i, value := range row {
			if values[i] = string(value); value == nil {
				values[i] = "NULL"
			}
		}
		rows = append(rows, strings.Join(values, "|"))
	}
	return rows, nil
}

// query is try for a check. The query must succeed.
func (w *world) query(format string, args ...any) []string {
	sql := fmt.Sprintf(format, args...)
	rows, err := w.try(sql)
	require.NoError(w, err, "an ordinary statement was refused: %s", sql)
	return rows
}

// exec logs and runs an ordinary statement, which the server must not refuse.
func (w *world) exec(format string, args ...any) []string {
	w.logf(format+";", args...)
	return w.query(format, args...)
}
