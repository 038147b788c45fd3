package recovery

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

// access is one statement about the row of a key. A row's value is never 0, which stands for no row.
type access struct {
	key      int
	what     string // a key of accesses
	old, new int64
}

// accesses lists the statements; $1 is the key, $2 the new value, $3 the old one.
var accesses = map[string]string{
	"read":    "SELECT v FROM register WHERE k = $1",
	"put":     "INSERT INTO register VALUES ($1, $2) ON CONFLICT (k) DO UPDATE SET v = excluded.v RETURNING v",
	"insert":  "INSERT INTO register VALUES ($1, $2) ON CONFLICT DO NOTHING RETURNING v",
	"replace": "UPDATE register SET v = $2 WHERE k = $1 AND v = $3 RETURNING v",
	"delete":  "DELETE FROM register WHERE k = $1 RETURNING v",
}

// register is a row as its key's clients see it: the state is its value, the output what the statement
// returned, 0 for no row, or nil if nobody knows.
var register = porcupine.Model{
	Partition: func(all []porcupine.Operation) (out [][]porcupine.Operation) {
		by := map[int][]porcupine.Operation{}
		for _, o := range all {
			key := o.Input.(access).key
			by[key] = append(by[key], o)
		}
		for _, part := range by {
			out = append(out, part)
		}
		return out
	},
	Init: func() any { return int64(0) },
	Step: func(state, input, output any) (bool, any) {
		v, a := state.(int64), input.(access)
		returns, next := int64(0), v
		switch {
		case a.what == "read":
			returns = v
		case a.what == "delete":
			returns, next = v, 0
		case a.what == "put", a.what == "insert" && v == 0, a.what == "replace" && v != 0 && v == a.old:
			returns, next = a.new, a.new
		}
		return output == nil || output == returns, next
	},
	DescribeOperation: func(input, output any) string { return fmt.Sprintf("%+v: %v", input, output) },
}

// TestLinearizable has single statements read and change rows while the server is killed. There is an order of
// them that explains every answer and in which each stands between its beginning and its end. One without an
// answer may stand anywhere later, or never take effect, which is as if it stood behind all others.
//
// For longer: make storm
func TestLinearizable(t *testing.T) {
	gotest.Slow(t)
	inAllPlaces(t, testLinearizable)
}

func testLinearizable(t *testing.T, s place) {
	_, err := s.Connect(t).Exec(t.Context(), "CREATE TABLE register (k int PRIMARY KEY, v int8) WITH (partitions = 8)")
	require.NoError(t, err)

	start := time.Now()
	var next atomic.Int64
	var mu sync.Mutex
	var history []porcupine.Operation
	seen := map[int]int64{} // what somebody read last
	client := func(ctx context.Context, c *pgx.Conn) error {
		n := next.Add(1)
		a := access{key: int(n/20000)*8 + rand.IntN(8), new: n} // the checker is slow on long histories of a key
		a.what = []string{"read", "read", "read", "put", "put", "insert", "replace", "replace", "replace", "delete"}[rand.IntN(10)]
		args := []any{a.key}
		mu.Lock()
		a.old = seen[a.key]
		mu.Unlock()
		switch a.what {
		case "put", "insert":
			args = append(args, a.new)
		case "replace":
			args = append(args, a.new, a.old)
		}
		o := porcupine.Operation{Input: a, Call: int64(time.Since(start)), Return: math.MaxInt64}
		var v int64
		err := c.QueryRow(ctx, accesses[a.what], args...).Scan(&v)
		if errors.Is(err, pgx.ErrNoRows) {
			err = nil
		}
		switch {
		case outcome(err) == refused:
			return nil
		case err == nil:
			o.Output, o.Return = v, int64(time.Since(start))
		case a.what == "read":
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		history = append(history, o)
		seen[a.key] = v
		return err
	}
	storm(t, s, *stormFlag, *stormFlag/6, slices.Repeat([]work{client}, 8)...)

	result, info := porcupine.CheckOperationsVerbose(register, history, time.Minute)
	if result != porcupine.Ok {
		path := filepath.Join(os.TempDir(), "fasti-linearizable.html")
		t.Errorf("%v: see %s (%v)", result, path, porcupine.VisualizePath(register, info, path))
	}
	open := 0
	for _, o := range history {
		if o.Output == nil {
			open++
		}
	}
	t.Logf("%d statements, %d without an answer", len(history), open)
	require.NotEmpty(t, history)
}

// The model finds what is not linearizable. Each operation of a history is "what old new: output" at two moments.
func TestRegister(t *testing.T) {
	gotest.Slow(t)
	op := func(from, to int64, what string, old, new int64, output any) porcupine.Operation {
		return porcupine.Operation{Input: access{what: what, old: old, new: new}, Call: from, Return: to, Output: output}
	}
	put := op(1, 2, "put", 0, 7, int64(7))
	lost := op(1, math.MaxInt64, "put", 0, 7, nil)
	for _, c := range []struct {
		name    string
		history []porcupine.Operation
		ok      bool
	}{
		{"read what was put", []porcupine.Operation{put, op(3, 4, "read", 0, 0, int64(7))}, true},
		{"stale read", []porcupine.Operation{put, op(3, 4, "read", 0, 0, int64(0))}, false},
		{"read of either while it is put", []porcupine.Operation{put, op(1, 4, "read", 0, 0, int64(0))}, true},
		{"no answer, there", []porcupine.Operation{lost, op(3, 4, "read", 0, 0, int64(7))}, true},
		{"no answer, not there", []porcupine.Operation{lost, op(3, 4, "read", 0, 0, int64(0))}, true},
		{"no answer, there and gone again", []porcupine.Operation{lost, op(3, 4, "read", 0, 0, int64(7)), op(5, 6, "read", 0, 0, int64(0))}, false},
		{"two insert", []porcupine.Operation{op(1, 4, "insert", 0, 7, int64(7)), op(1, 4, "insert", 0, 8, int64(8))}, false},
		{"two replace", []porcupine.Operation{put, op(3, 4, "replace", 7, 8, int64(8)), op(3, 4, "replace", 7, 9, int64(9))}, false},
		{"one replaces", []porcupine.Operation{put, op(3, 4, "replace", 7, 8, int64(8)), op(3, 4, "replace", 7, 9, int64(0))}, true},
		{"two delete", []porcupine.Operation{put, op(3, 4, "delete", 0, 0, int64(7)), op(3, 4, "delete", 0, 0, int64(7))}, false},
	} {
		t.Run(c.name, func(t *testing.T) { require.Equal(t, c.ok, porcupine.CheckOperations(register, c.history)) })
	}
}
